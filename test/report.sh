# shellcheck shell=bash
# Runs go test and reports on it, for test/run.sh and test/stress.sh.

begin_report() { # NAME: sets $results to an empty directory for the output of this run, and records the CPU pressure there
	results=$PWD/.cache/test-$1
	rm -rf "$results" && mkdir -p "$results" && touch "$results/failures" || return
	gotestsum=$(unoptimized go -C test/tools tool -n gotestsum) || return
	selecttests=$results/selecttests
	go build -o "$selecttests" ./test/selecttests || return
	export PALISADE_EVIDENCE=$PWD/.cache/evidence/$1-$(date +%Y%m%d-%H%M%S)
	(while kill -0 $$ && read -r line < /proc/pressure/cpu; do
		echo "$(date +%T) $line"
		sleep 5
	done > "$results/cpu-pressure" 2> /dev/null &)
}

show_progress() { # until it is killed: prints every 30 s how many tests have passed, and which stages still run
	local log running passed
	while sleep 30 > /dev/null 2>&1; do
		running=
		for log in "$results"/*.log; do
			[ -e "${log%.log}.result" ] || running+=" $(basename "$log" .log)"
		done
		passed=$(cat "$results"/*.json 2> /dev/null | grep -c '"Action":"pass".*"Test":"[^/"]*"')
		echo "  $SECONDS s: $passed tests have passed; running:$running"
	done
}

gotest() { # ARGUMENT...: runs go test. Prints a line for each package, and then the tests that failed or were skipped, with their output
	local events package name
	events=$(mktemp "$results/XXXXXX.json")
	"$gotestsum" --format pkgname --format-hide-empty-pkg --format-icons text ${hide:+--hide-summary=$hide} --jsonfile "$events" -- -vet=off "$@" && return
	sed -nE "s|.*\"Action\":\"fail\",\"Package\":\"$(go list -m)([^\"]*)\",\"Test\":\"([^\"/]*)\".*|.\1 \2|p" "$events" | sort -u |
		while read -r package name; do
			echo "to repeat $name: $(repeat_command "$package" "$name" "$@")"
		done >> "$results/failures"
	return 1
}

repeat_command() { # PACKAGE TEST ARGUMENT...: prints a command that runs one test as go test did with these arguments
	local command="go test -count=1 -v $1 -run '^$2\$'" variable
	shift 2
	while [ $# != 0 ]; do
		case $1 in
		-race) command+=" -race" ;;
		-tags | -exec) command+=" $1 ${2@Q}" ;;
		-args) command+=" $*" ;;
		esac
		shift
	done
	for variable in CGO_ENABLED PALISADE_BINARY PALISADE_PREVIOUS PALISADE_TEST_STRICT; do
		[ -z "${!variable:-}" ] || command="$variable=${!variable@Q} $command"
	done
	echo ". test/goenv.sh; $command"
}

# go test prints t.Log and t.Error alike. The cause of a failure is usually among a test's first or last messages.
shorten_messages() { # prints the first 4 and the last 12 messages of each failed test, with up to 20 lines of each message
	awk 'function flush(i) {
			for (i = 1; i <= count; i++)
				if (i <= 5 || i > count - 12) print text[i]
				else if (i == 6) print "    (" count - 17 " more messages)"
			count = left = 0
		}
		/^ *time=.* level=(INFO|DEBUG) / { next }
		{ line = substr($0, 1, 300) }
		/^=== FAIL/ { flush(); text[++count] = line; left = 19; next } # a program that cannot start has only plain lines
		/^ *[^ \t]+\.go:[0-9]+: |^panic:|^WARNING: DATA RACE/ { text[++count] = line; left = 19; next }
		/^(DONE|=== )/ { left = 0 }
		left > 0 && NF { text[count] = text[count] "\n" line; left-- }
		END { flush() }'
}

reasons() { # LOG: prints the failed tests with their messages, or the end of the log if no test failed
	if grep -q '^=== FAIL' "$1"; then
		# After 300 lines, each message is cut to its first line.
		sed -n '/^=== Failed/,/^DONE/p' "$1" | shorten_messages | awk 'NR <= 300 || /^=== FAIL|^panic:|DATA RACE|\.go:[0-9]+: /'
	else
		grep -v '^PASS \|^go: downloading' "$1" | tail -n 100
	fi
	echo "(all of it: $1)"
}

slowest() { # prints the 20 slowest tests, without their wait for slots. The time of subtests is part of their parent's
	local events=("$results"/*.json)
	[ -e "${events[0]}" ] || return 0
	echo "the slowest tests:"
	awk -F'"' -v module="$(go list -m)/" '$14 != "Test" { next }
		{ split($16, path, "/"); test = substr($12, length(module) + 1) " " path[1] }
		$8 == "attr" && $20 == "queued" { queued[test] += $24 }
		$18 == "Elapsed" && $16 !~ "/" { printf "  %7.1f s  %s\n", substr($19, 2) - queued[test], test }' "${events[@]}" |
		sort -rn | sed -n 1,20p
}

left_out() { # prints how many tests were skipped because this machine lacks something, and why
	cat "$results"/*.json 2> /dev/null | awk -F'"' '$14 != "Test" { next }
		{ test = $12 " " $16 }
		$8 == "output" && sub(/^ *[^ ]+\.go:[0-9]+: needs /, "needs ", $20) { sub(/\\n$/, "", $20); need[test] = $20 }
		$8 == "skip" && test in need { split($16, path, "/"); parent[test] = $12 " " path[1] }
		$8 == "pass" { passed[test] } # perhaps in the emulated VM
		END {
			for (test in parent) if (!(test in passed) && !seen[parent[test]]++) { count[need[test]]++; total++ }
			if (!total) { print "No test was left out. make test-all adds the slow ones."; exit }
			print total " tests were left out, wholly or in part:"
			fflush()
			for (reason in count) printf "  %5d  %s\n", count[reason], reason | "sort -rn"
			close("sort -rn")
			print "To run them, run make test as root on Debian 12 or 13; a container needs --privileged. make test-all adds the slow ones."
		}'
}

not_started() { # prints the tests that stages have selected, but that have no result because PALISADE_TEST_DEADLINE has passed
	[ -e "$results/selected" ] && [ "$EPOCHSECONDS" -ge "$PALISADE_TEST_DEADLINE" ] || return 0
	cat "$results"/*.json 2> /dev/null |
		sed -nE "s#.*\"Action\":\"(pass|fail)\",\"Package\":\"$(go list -m)([^\"]*)\",\"Test\":\"([^\"/]*)\".*#.\2 \3#p" | sort -u |
		comm -13 - <(sort -u "$results/selected")
}

end_report() { # if anything has failed: prints the reasons, and keeps the output beside the tests' evidence
	local result
	grep -ls FAILED "$results"/*.result | while read -r result; do
		echo "the stage $(basename "$result" .result) has failed"
		[ ! -e "${result%.result}.log" ] || reasons "${result%.result}.log"
	done >> "$results/failures"
	[ -s "$results/failures" ] || return 0
	echo "the evidence is in $PALISADE_EVIDENCE" >> "$results/failures"
	mkdir -p "$PALISADE_EVIDENCE" && find "$results" -maxdepth 1 -type f ! -name selecttests -exec cp -t "$PALISADE_EVIDENCE" {} +
	cat "$results/failures"
}
