package s3store

// The tests call the adapters' methods, which programs can't reach.
type (
	AWSAdapter   = awsAdapter
	MinIOAdapter = minioAdapter
)

var (
	NewAWSAdapter   = newAWSAdapter
	NewMinIOAdapter = newMinIOAdapter
	Guarded         = guarded
)
