package scopename

import "strings"

// SignFolder is the prefix, in a bucket's top-level .s3fence/, that holds signs. A sign points to the fence
// of a scope that owns a prefix in this bucket but has another root. The name begins with "p", because the
// printed policies keep writers from deleting such keys there.
const SignFolder = "prefixes/"

// Sign returns the name in SignFolder of the sign that the scope under home has for the prefix at url. It
// begins like the name of that prefix's own scope, so a listing shows which signs matter.
func Sign(url, home, scope string) string {
	return strings.TrimPrefix(Of(url), Reserved) + "-" + hash(home+" "+scope, urlHash) + ".json"
}

// SignNear reports whether the sign with this name may be for the prefix at url, or for one above or below it.
func SignNear(name, url string) bool {
	name = Reserved + name
	for above := range Folders(url) {
		if strings.HasPrefix(name, Of(above)+"-") {
			return true
		}
	}
	return strings.HasPrefix(name, Head(url))
}

// Top returns the URL of the bucket that url is in.
func Top(url string) string {
	for top := range Folders(url) {
		return top
	}
	return url
}

// Overlap reports whether one of two prefixes contains the other.
func Overlap(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }
