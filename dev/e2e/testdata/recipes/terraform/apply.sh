set -e
git fetch --quiet origin refs/heads/main
if [ "$(git rev-parse HEAD)" != "$(git rev-parse FETCH_HEAD)" ]; then
  echo "not applied: this checkout is not the head of main" >&2
  exit 1
fi
tofu init
exec tofu apply -auto-approve
