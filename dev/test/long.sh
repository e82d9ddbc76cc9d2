# shellcheck shell=bash
# The runs of ./test fuzz and ./test long.

# fuzz runs every fuzz target for the given time, all at once, with one worker each.
fuzz() (
	programs=$(mktemp -d) corpus=$(go env GOCACHE)/fuzz/github.com/s3fence/s3fence pids=() result=0
	trap 'rm -rf "$programs"' EXIT
	targets=$(grep -ro --include '*_test.go' '^func Fuzz[A-Za-z]*' -- * | sed 's|/[^/]*:func | |')
	# One package after the other: side by side, each would compile the same dependencies.
	for dir in $(cut -d ' ' -f 1 <<<"$targets" | sort -u); do
		go_test -c -fuzz . -o "$programs/$dir/fuzz.test" "./$dir"
	done
	while read -r dir target; do
		(cd "$dir" && run "$programs/$dir/fuzz.test" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "$1" \
			-test.parallel 1 -test.fuzzcachedir "$corpus/$dir" "${@:2}" | tail -n 20 | sed "s/^/$target: /") &
		pids+=($!)
	done <<<"$targets"
	for pid in "${pids[@]}"; do wait "$pid" || result=1; done
	exit $result
)

# long starts one of the long runs; docs/internals/verification.md says what they cover.
long() {
	local name=$1 more=("${@:2}")
	# The caller's arguments come last, so that they override these.
	t() { go_test -v -count=1 -timeout 4h "$@" ${more[@]+"${more[@]}"}; }
	case $name in
	histories) t ./internal/testhelp/lincheck -run '^Test(Guard|Exclusive(WithReaders|Unheld)?$)' -lincheck.seeds 10000 -lincheck.large 10000 -lincheck.options 2000 ;;
	sdks) t ./dev/realservers -run '^TestLinearizable' -lincheck.seeds 5000 -lincheck.rounds 1 ;;
	handovers) t ./internal/gateway -run '^TestHandOvers$' -lincheck.exclusive 2000 ;;
	kills) t ./dev/e2e -run '^TestKill' -kill.rounds 110 -run.outwait ;;
	storm) t ./dev/realservers/fight -run Storm -parallel 2 -lease.storm 1h ;;
	workers) t ./dev/realservers/workerfight -parallel 3 -workers.fight 30m -workers.seed 0 ;;
	outwait)
		t ./dev/e2e -run '^(TestRunAfterKilledOwner|TestHandOverWithAHeldRequest|TestWriteBehindADownload|TestLambda(FolderStopsEarly|FolderAfterAKill|Deployed))$' -parallel 8 -run.outwait
		t ./internal/gateway -run '^TestHandOvers$' -parallel 2 -lincheck.exclusive 8 -lincheck.outwait
		;;
	harm) t ./dev/engines -run '^TestNoHarm$' -parallel 4 -engines.all -harm.seeds 3 ;;
	fuzz) fuzz 1h "${@:2}" ;;
	day) t ./internal/gateway -run '^TestDay$' -day ;;
	large)
		t ./internal/gateway -run '^TestLarge$' -large
		t ./dev/realservers -run '^Test(UploadRace|AdoptSizes)$' -uploads.full -large
		;;
	models) t ./internal/engine -run Model -model.long ;;
	faults) t ./internal/storetest/probe -run '^Test(OneFault|FaultAtEveryRequest)$' -faults.every -faults.seeds 10 ;;
	race)
		./test all -race -count=1 -timeout 4h "${@:2}"
		S3FENCE_RACE_CHILDREN=1 S3FENCE_PROBE=full t -parallel 8 ./dev/e2e ./s3store ./internal/storetest/probe ./internal/policy ./internal/testhelp/policytest
		t ./internal/testhelp/servers/account -account.whole
		;;
	*) echo "unknown long run $1; see the top of ./test" >&2 && exit 2 ;;
	esac
}
