package dynamo

import "strings"

// regionPrefixes has the partitions other than aws, and how the names of their Regions begin.
var regionPrefixes = map[string]string{
	"aws-cn": "cn-", "aws-us-gov": "us-gov-", "aws-eusc": "eusc-",
	"aws-iso": "us-iso-", "aws-iso-b": "us-isob-", "aws-iso-e": "eu-isoe-", "aws-iso-f": "us-isof-",
}

// PartitionOf returns the partition of a Region, or "" if that is aws or unknown.
func PartitionOf(region string) string {
	for partition, prefix := range regionPrefixes {
		if strings.HasPrefix(region, prefix) {
			return partition
		}
	}
	return ""
}

// mayContain reports false if the Region is known to be outside the partition.
func mayContain(partition, region string) bool {
	if prefix, known := regionPrefixes[partition]; known {
		return strings.HasPrefix(region, prefix)
	}
	return PartitionOf(region) == ""
}
