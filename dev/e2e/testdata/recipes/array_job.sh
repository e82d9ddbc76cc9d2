#!/bin/sh
exec s3fence run "s3://bucket/reports/${AWS_BATCH_JOB_ARRAY_INDEX:?}/" --wait 30m --max-runtime 6h --single-child -- "$@"
