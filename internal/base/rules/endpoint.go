package rules

// AWSEndpoint is the name of every endpoint of S3 itself, where other stores are named by their host. Stored
// profiles contain it. The partition and the policy dialect that are also called "aws" are unrelated.
const AWSEndpoint = "aws"

// LocalEndpoint is the name of the embedded store's endpoint.
const LocalEndpoint = "local"
