package billing_test

import (
	"os"
	"regexp"
	"testing"
)

func TestTheManualsLoopChargesALineOnce(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../docs/reference/billing-api.md")
	if err != nil {
		t.Fatal(err)
	}
	loop := regexp.MustCompile(`(?s)foreach \(\$palisade->statements.*?\n}\n`).Find(manual)
	const setup = `
		function charge($account, $bytes) { echo "$bytes "; }
		[$lastNumber, $billedUntil, $charged] = [0, 0, []];
		$palisade = new class {
			function statements() {
				$all = [
					['march', 20, 20], ['march', 17, -3], // a statement and its correction
					['march', 17, 17],                    // a restore
					['march', 10, 10], ['march', 19, 9],  // a restore that has lost traffic, and late data
					['february', 8, 1],                   // a correction of a line that was charged without its key
				];
				foreach ($all as $number => [$key, $excess, $excess_change]) {
					yield compact('number', 'key', 'excess', 'excess_change') + ['end' => '2027-04-01'];
				}
			}
		};`
	if got, want := php(t, "-r", setup+string(loop)), "20 -3 0 0 2 1 "; got != want {
		t.Errorf("the loop charges %q, want %q", got, want)
	}
}
