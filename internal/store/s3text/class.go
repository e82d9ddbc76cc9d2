package s3text

// UnlessStandard returns a storage class, or "" if it is STANDARD. S3 leaves that class out of its responses
// to HEAD and GET.
func UnlessStandard(class string) string {
	if class == "STANDARD" {
		return ""
	}
	return class
}
