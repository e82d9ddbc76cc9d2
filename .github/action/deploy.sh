# shellcheck shell=bash
# Deploys for action.yml. It must run in Bash 3.2, which macOS has.

refuse() {
	echo "::error title=s3fence::$*"
	exit 2
}

# trim NAME VALUE sets a variable to a value without the white space that YAML or a paste leaves around it.
trim() {
	local value=$2 before='' space
	while [ "$value" != "$before" ]; do
		before=$value
		# The last three are a no-break space, a zero-width space and a byte order mark.
		for space in '[[:space:]]' $'\xc2\xa0' $'\xe2\x80\x8b' $'\xef\xbb\xbf'; do
			# shellcheck disable=SC2295 # it is a pattern
			value=${value#$space} && value=${value%$space}
		done
	done
	[[ $value != *$'\n'* ]] || refuse "The input $1 has more than one line."
	printf -v "$1" %s "$value"
}

# split_line adds the words of a line to args, with a shell's quotes, backslashes and comments. It expands nothing.
split_line() {
	local rest=$1 word piece="^('([^']*)'|\"([^\"]*)\"|\\\\(.)|([^\\\\'\"[:space:]]+))"
	while trim rest "$rest" && [[ $rest == [!#]* ]]; do
		word=
		while [[ $rest == [![:space:]]* ]]; do
			[[ $rest =~ $piece ]] || refuse "A quote in the input args does not end: $1"
			word+=${BASH_REMATCH[2]}${BASH_REMATCH[3]}${BASH_REMATCH[4]}${BASH_REMATCH[5]}
			rest=${rest:${#BASH_REMATCH[0]}}
		done
		args+=("$word")
	done
}

source='' destination='' scope='' number='' offset='' script=''
trim source "$INPUT_SOURCE"
trim destination "$INPUT_DESTINATION"
trim scope "$INPUT_SCOPE"
trim number "$INPUT_NUMBER"
trim offset "$INPUT_OFFSET"
[[ $INPUT_RUN != *[![:space:]]* ]] || script=${INPUT_RUN//$'\r\n'/$'\n'}
[[ $destination == s3://* ]] || refuse "The input destination must be s3://BUCKET/PREFIX, without quotes."
[ -n "$source$script" ] || refuse "Give the input source, or run."

# The payloads of other events, such as deployment_status, can have a workflow_run too.
[ "$GITHUB_EVENT_NAME" = workflow_run ] || INPUT_TRIGGER='' INPUT_TRIGGER_ID=''
if [ "$number" = auto ] && [ -n "$INPUT_TRIGGER" ]; then
	# Runs of this workflow are numbered as the builds finish. A build's own number follows its commit,
	# and the attempt increases whichever of the two runs is repeated.
	number=$INPUT_TRIGGER.$((GITHUB_RUN_NUMBER * 1000 + GITHUB_RUN_ATTEMPT))
elif [ "$number" = auto ]; then
	number=$GITHUB_RUN_NUMBER.$GITHUB_RUN_ATTEMPT
fi
if [ "$offset" != 0 ]; then
	run=${number%%.*}
	[[ $run,$offset =~ ^[0-9]{1,14},[0-9]{1,14}$ ]] || refuse "The offset, and the number before its dot, must have 1 to 14 digits."
	number=$((10#$run + 10#$offset))${number#"$run"}
fi

# A line is one argument, as in --cache-control=public, max-age=60, unless it has a flag and then a space,
# a quoted value, a second flag or a comment.
several="^-[^=]*[[:space:]]|^(-[^=]*=)?['\"]|^--(in|ex)clude.*('.*'|\")|[[:space:]](--|-[a-zA-Z]([[:space:]]|$)|#([^0-9]|$))|^#"
args=()
while read -r line; do
	trim line "$line"
	trim line "${line% \\}"
	if [[ $line =~ $several ]]; then
		split_line "$line"
	elif [[ $line == *'/\*' && ($line =~ ^--(in|ex)clude= || ${args[*]} =~ --(in|ex)clude$) ]]; then
		args+=("${line%??}*") # it was escaped for a shell, and would match only a file named *
	elif [ -n "$line" ]; then
		args+=("$line")
	fi
done <<<"$INPUT_ARGS"

deployed=true help=''
for arg in "${args[@]}"; do
	case $arg in
	--dryrun=[fF0]* | --dry-run=[fF0]*) deployed=true ;; # the last one decides
	--dryrun* | --dry-run*) deployed=false ;;
	--help | --help=[tT1]* | -h* | -[qv]h*) help=1 ;;
	esac
done
[ -z "$help" ] || deployed=false

# The flags in args that locate the scope's fence, for the commands that read it after the deploy.
store=() previous=''
valued='^--(endpoint-url|region|profile|ca-bundle|addressing|local|root|request-payer|expected-bucket-owner)'
for arg in "${args[@]}"; do
	if [[ $arg =~ $valued(=|$) || $previous =~ $valued$ || $arg =~ ^--no-(verify-ssl|proof|profile)(=|$) ]]; then
		store+=("$arg")
	fi
	previous=$arg
done

bucket=${destination#s3://}
root=()
[[ -z $scope || " ${store[*]}" == *' --root'* ]] || root=(--root="${S3FENCE_ROOT:-s3://${bucket%%/*}}")
owner=(--scope="${scope:-$destination}" --number="$number")
if [ -z "$script" ]; then
	words=(sync "${args[@]}" "${owner[@]}" -- "$source" "$destination")
else
	# A cancelled job is killed ten seconds after its first signal.
	words=(run --guard-s3 --fail-on-refused --grace=5s "${root[@]}" "${args[@]}" "${owner[@]}" -- bash --noprofile --norc -eo pipefail -c "$script")
	export SOURCE=$source DESTINATION=$destination
	command -v s3fence >/dev/null || PATH=${INPUT_PROGRAM%/*}:$PATH
fi
runs=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/
export S3FENCE_OWNER=$runs$GITHUB_RUN_ID${INPUT_TRIGGER_ID:+ after $runs$INPUT_TRIGGER_ID}${S3FENCE_OWNER:+ $S3FENCE_OWNER}

# is_later CLAIM succeeds if a later run of this repository made the claim. Run IDs increase across all
# workflows, even if their numbers restart. A run that another one triggered takes its place from that one.
is_later() {
	local ids='^([0-9]+)( after [^ ]*/([0-9]+))?'
	[[ $1 == *"$runs"* && ${1#*"$runs"} =~ $ids ]] || return 1
	local theirs=${BASH_REMATCH[3]:-${BASH_REMATCH[1]}} ours=${INPUT_TRIGGER_ID:-$GITHUB_RUN_ID}
	((10#$theirs > ours || (10#$theirs == ours && 10#${BASH_REMATCH[1]} > GITHUB_RUN_ID)))
}

# A shell runs no trap while it waits for a command in the foreground. One in the background ignores INT.
# On TERM, s3fence stops and releases its permit, so that the next deploy need not wait.
stop() {
	interrupted=1 cancelled=1
	[ -z "$child" ] || kill -TERM "$child" 2>/dev/null || true
}
child='' cancelled='' interrupted=1
trap stop INT TERM
"$INPUT_PROGRAM" "${words[@]}" &
child=$!
[ -z "$cancelled" ] || stop
while [ -n "$interrupted" ]; do
	interrupted='' code=0
	wait "$child" || code=$?
done
child=

# The script may exit with 10 for its own reasons. Only the fence shows whether this run is stale.
if [ "$code" = 10 ] && [ -n "$script" ]; then
	verdict=0
	"$INPUT_PROGRAM" claim --dryrun "${root[@]}" "${store[@]}" "${owner[@]}" >/dev/null 2>&1 || verdict=$?
	[ "$verdict" = 10 ] || exit 10
fi
case $code in
0) echo "deployed=$deployed" >>"$GITHUB_OUTPUT" ;;
10)
	echo deployed=false >>"$GITHUB_OUTPUT"
	for pause in 0 1 2; do # an owner records its label just after its claim
		sleep "$pause"
		claim=$("$INPUT_PROGRAM" claim --show --json "${root[@]}" "${store[@]}" --scope="${scope:-$destination}") || true
		[[ $claim != *'"owner":'* ]] || break
	done
	if ! is_later "$claim"; then
		has='could not be read,' held='"number":"([0-9.]+)"'
		[[ ! $claim =~ $held ]] || has="has number ${BASH_REMATCH[1]},"
		echo "::error title=Not deployed::The destination's owner $has and is not known as a later run of this repository. No run deploys until its number is higher. If the workflow's numbering has restarted, or a manual deploy used too high a number, raise the input offset above the owner's number."
		exit 10
	fi
	echo "::notice title=Superseded::A later run owns the destination, so this one stopped."
	;;
*) exit "$code" ;;
esac
