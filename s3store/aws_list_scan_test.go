package s3store

import (
	"encoding/xml"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

const plainObject = `<Key>a%20b</Key><LastModified>2026-01-02T03:04:05.678Z</LastModified><ETag>&#34;0123&#34;</ETag><Size>7</Size>` +
	`<Owner><ID>x</ID></Owner><StorageClass>STANDARD</StorageClass>`

// scanned says of the fields of a page's second object whether the page takes the quick way.
var scanned = map[string]bool{
	plainObject: true,
	plainObject + `<Internal><K>1</K><M>0</M></Internal>`: true,
	plainObject + `<UserMetadata><X-Amz-Meta-Fence-Token>r1:a/b</X-Amz-Meta-Fence-Token><content-type>a&amp;b</content-type></UserMetadata>`: true,
	`<Key>k</Key><ETag>&quot;0123-2&quot;</ETag>`: true,
	`<Key>a&amp;#34;b</Key>`:                      false,
	`<Key>ü</Key>`:                                false,
	"<Key>a\r\nb</Key>":                           false,
	`<Key><![CDATA[a]]></Key>`:                    false,
	`<Key x="y">a</Key>`:                          false,
	`<Key>a</Key> <Size>1</Size>`:                 false,
	`<Key>a</Key><Size>many</Size>`:               false,
	`<Key>a</Key><UserMetadata/>`:                 false,
	`<Key>a</Key><UserMetadata><X-Amz-Meta-A+b>c</X-Amz-Meta-A+b></UserMetadata>`:                       false,
	`<Key>a</Key></Contents><CommonPrefixes><Prefix>b/</Prefix></CommonPrefixes><Contents><Key>c</Key>`: false,
}

func pageWith(fields string) string {
	return `<ListBucketResult><Name>b</Name><Contents>` + plainObject + `</Contents><Contents>` + fields + `</Contents><IsTruncated>false</IsTruncated></ListBucketResult>`
}

func TestScanPage(t *testing.T) {
	for fields, want := range scanned {
		p, ok := scanPage(pageWith(fields))
		if ok != want || ok && p.rest != `<ListBucketResult><Name>b</Name><IsTruncated>false</IsTruncated></ListBucketResult>` {
			t.Errorf("%s: %v, with the rest %s", fields, ok, p.rest)
		}
	}
	if _, ok := scanPage(strings.TrimSuffix(pageWith(plainObject), "ents><IsTruncated>false</IsTruncated></ListBucketResult>")); ok {
		t.Error("a page that was cut off is accepted")
	}
}

// Where both read a page, the quick way agrees with encoding/xml.
func FuzzScanPage(f *testing.F) {
	for fields := range scanned {
		f.Add(fields)
	}
	f.Fuzz(func(t *testing.T, fields string) {
		var want struct {
			Contents []struct {
				listedXML
				ETag, StorageClass string
				Size               int64
				LastModified       time.Time
			}
		}
		got, ok := scanPage(pageWith(fields))
		if !ok || xml.Unmarshal([]byte(pageWith(fields)), &want) != nil {
			return
		}
		if len(got.objects) != len(want.Contents) {
			t.Fatalf("%d objects, want %d", len(got.objects), len(want.Contents))
		}
		for i, w := range want.Contents {
			o := got.objects[i]
			metadata, said := w.metadata()
			if aws.ToString(o.Key) != w.Key || aws.ToString(o.ETag) != w.ETag || aws.ToInt64(o.Size) != w.Size || string(o.StorageClass) != w.StorageClass ||
				!aws.ToTime(o.LastModified).Equal(w.LastModified) || said != (got.metadata[i] != nil) || !maps.Equal(got.metadata[i], metadata) {
				t.Errorf("object %d is %+v with %v, want %+v", i, o, got.metadata[i], w)
			}
		}
	})
}
