export RCLONE_CONFIG_STORE_TYPE=s3 RCLONE_CONFIG_STORE_PROVIDER=AWS RCLONE_CONFIG_STORE_ENV_AUTH=true
case $1 in
# This prints the URL that rclone would use, and sends no request.
where) exec rclone link --quiet --s3-no-head-object "store:${OUT#s3://}/key" ;;
where-with-endpoint) exec rclone link --quiet --s3-no-head-object "store:${OUT#s3://}/key" --s3-endpoint "$S3FENCE_ENDPOINT" ;;
flags) exec rclone sync in "store:${OUT#s3://}" --s3-endpoint "$S3FENCE_ENDPOINT" --s3-provider Other ;;
variables)
	export RCLONE_CONFIG_STORE_ENDPOINT="$S3FENCE_ENDPOINT" RCLONE_CONFIG_STORE_PROVIDER=Other
	exec rclone sync in "store:${OUT#s3://}"
	;;
esac
