newest=$(s3fence claim --show --scope s3://www/ | sed -n 's/.* with token \([0-9.]*\) .*/\1/p')
IFS=. read -r build attempt <<<"$newest"
s3fence sync --delete --number "$build.$((attempt + 1))" old-dist s3://www/
