# shellcheck shell=bash
# What ./test prints: its commands, its progress, the results, and what it has left out.

# run prints the start of a command, and runs it.
run() {
	printf '+ %.300s\n' "$*" >&2
	"$@"
}

# loops has the process ids of the loops in the background. Each also ends by itself once this script
# is gone, since no trap runs if the script is killed.
loops=()

# show_progress prints the time and the packages that are being tested, every 50 seconds.
show_progress() {
	scratch=$(mktemp)
	events=$(absolute "${S3FENCE_EVENTS:-$scratch}") # of go test -json
	: >"$events"
	trap 'kill "${loops[@]}" 2>/dev/null || true; rm -f "$scratch"' EXIT
	local last=$SECONDS
	while { sleep 1 && kill -0 $$; } 2>/dev/null; do
		[ $((SECONDS - last)) -ge 50 ] || continue
		last=$SECONDS
		echo "still running after $((last / 60)) min $((last % 60)) s$(unfinished_packages)" >&2
	done >/dev/null &
	loops+=($!)
	disown # or bash may report that the loop was killed
}

# unfinished_packages prints a colon and the packages that have started and not ended, if there are any.
# A package's own events begin {"Time":"...","Action":"...","Package":"...", and name no test.
unfinished_packages() {
	awk -F '"' '
		$14 == "Test" { next }
		$8 == "start" { running[$12] = 1 }
		$8 ~ /^(pass|fail|skip)$/ { delete running[$12] }
		END { for (name in running) printf "%s %s", (n++ ? "" : ":"), name }
	' "$events" | sed 's|github.com/s3fence/s3fence|.|g'
}

gotestsum_version=v1.13.0
gotestsum=${S3FENCE_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/s3fence}/gotestsum-$gotestsum_version

# install_gotestsum builds in a folder of its own, since .ci/run starts this script twice at once.
install_gotestsum() (
	[ ! -x "$gotestsum" ] || exit 0
	mkdir -p "$(dirname "$gotestsum")" && dir=$(mktemp -d "$gotestsum.XXXXXX") || exit
	trap 'rm -rf "$dir"' EXIT
	GOBIN=$(cd "$dir" && pwd) run go install "gotest.tools/gotestsum@$gotestsum_version" || exit
	mv "$dir"/gotestsum* "$gotestsum"
)

# summarised calls a function that runs go test with its arguments. It prints each failure and each
# package as it ends, and then the failures and the counts. By itself, go test holds a result back
# until all packages before it have ended.
summarised() {
	local own_output=' --?(v|json|list|bench|h)[ =]'
	if [[ " $* " =~ $own_output ]]; then
		"$@"
	elif install_gotestsum; then
		"$1" -json "${@:2}" | "$gotestsum" --format pkgname-and-test-fails --format-icons text --format-hide-empty-pkg \
			--hide-summary skipped --jsonfile "$events" --ignore-non-json-output-lines --raw-command -- cat
	else
		echo "gotestsum could not be installed, so results come late and without counts" >&2
		"$@"
	fi
}

# second_tier prints the package and the name of each test that tier.Second has skipped, from a file of events.
# A name is cut off at its first unusual character, so that it serves as a regular expression.
second_tier() {
	sed -n 's|.*"Package":"\([^"]*\)","Test":"\(.*\)","Output":".*left out: second tier.*|\1 \2|p' "$1" |
		LC_ALL=C sed 's|\( [A-Za-z0-9_/-]*\)[^A-Za-z0-9_/-].*|\1.*|' | sort -u
}
