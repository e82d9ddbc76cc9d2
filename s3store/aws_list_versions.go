package s3store

import (
	"encoding/xml"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
)

// A versionOrder is the order of the versions and delete markers in a page. The SDK returns them in two
// lists, and their times can't always restore the order, since AWS lists whole seconds.
type versionOrder struct {
	place map[versionName]int
	// runs counts, by key, the series of entries of one kind.
	runs map[string]int
}

// versionOrderKey is the key of a versionOrder in the metadata of the SDK's result.
type versionOrderKey struct{}

// readVersionOrder returns an empty order if the page is not XML.
func readVersionOrder(page []byte) versionOrder {
	var list struct {
		EncodingType types.EncodingType
		Elements     []struct {
			XMLName   xml.Name
			Key       string
			VersionID string `xml:"VersionId"`
		} `xml:",any"`
	}
	if xml.Unmarshal(page, &list) != nil {
		return versionOrder{}
	}
	o := versionOrder{place: map[versionName]int{}, runs: map[string]int{}}
	lastKind := map[string]xml.Name{}
	for i, e := range list.Elements {
		key := decodeKey(list.EncodingType, &e.Key)
		o.place[versionName{key, e.VersionID}] = i
		if lastKind[key] != e.XMLName {
			lastKind[key] = e.XMLName
			o.runs[key]++
		}
	}
	return o
}

// versionFirst reports whether a version comes before a delete marker. Stores such as moto list the two
// kinds separately, so different times take precedence unless the page interleaves the key's entries.
func (o versionOrder) versionFirst(version, marker engine.Listed) bool {
	switch {
	case version.Key != marker.Key:
		return version.Key < marker.Key
	case version.Latest || marker.Latest:
		return version.Latest
	case o.runs[version.Key] <= 2 && !version.LastModified.Equal(marker.LastModified):
		return version.LastModified.After(marker.LastModified)
	}
	return o.place[versionName{version.Key, version.ID}] < o.place[versionName{marker.Key, marker.ID}]
}
