package advice

// KMSReaders is the caveat that follows every recommendation of SSE-KMS.
const KMSReaders = "anonymous readers then can't read the objects, and other accounts and CloudFront need a key of your own that allows them"
