package health

import (
	"encoding/json"
	"testing"

	"github.com/palisade/palisade/internal/linux/cores"
)

// textFile returns a parser whose result is JSON, so that results with pointers can be compared.
func textFile[T any](parse func([]byte) (T, error), show func(T) any) func(string) string {
	return func(content string) string {
		v, err := parse([]byte(content))
		if err != nil {
			return "error"
		}
		b, _ := json.Marshal(show(v))
		return string(b)
	}
}

func same[T any](v T) any { return v }

var parsers = map[string]func(string) string{
	"stat": textFile(cores.ParseStat, func(all []cores.Time) any {
		var out [][]int
		for _, c := range all {
			out = append(out, []int{c.Core, int(c.Busy), int(c.SoftIRQ), int(c.Steal), int(c.Passed)})
		}
		return out
	}),
	"softnet": textFile(cores.ParseSoftnet, func(all []cores.Backlog) any {
		var out [][]int
		for _, b := range all {
			out = append(out, []int{b.Core, int(b.Processed), int(b.Dropped), int(b.Squeezed), int(b.Waiting)})
		}
		return out
	}),
	"pressure": textFile(parsePressure, same[*Stall]),
	"meminfo":  textFile(parseMeminfo, same[*Memory]),
	"disk":     textFile(parseDisk, func(r requests) any { return []int64{int64(r.count), r.took.Milliseconds()} }),
	"number":   textFile(parseNumber, same[uint64]),
}

func TestFilesOfTheKernel(t *testing.T) {
	for _, c := range []struct{ file, name, content, want string }{
		{"stat", "core 1 offline", "cpu  60 0 0 0 0 0 0 0 0 0\ncpu0 10 20 30 1000 40 5 6 7 8 9\ncpu2 1 0 0 9 0 0 0 0 0 0\nintr 1 2 3\n",
			"[[0,71,6,7,1118],[2,1,0,0,10]]"},
		{"stat", "no core", "intr 1 2 3\n", "error"},
		{"stat", "short line", "cpu0 10 20 30\n", "error"},
		{"stat", "no number", "cpu0 10 20 x 1000 40 5 6 7 8 9\n", "error"},
		{"stat", "no core number", "cpux 10 20 30 1000 40 5 6 7 8 9\n", "error"},
		{"stat", "empty", "", "error"},
		{"softnet", "13 columns, Linux 5.14 to 6.1",
			"0000000a 00000002 00000003 00000000 00000000 00000000 00000000 00000000 00000000 00000000 00000000 00000004 00000000\n" +
				"ffffffff 00000000 00000000 00000000 00000000 00000000 00000000 00000000 00000000 00000000 00000000 00000000 00000003\n",
			"[[0,10,2,3,4],[3,4294967295,0,0,0]]"},
		{"softnet", "15 columns, Linux 6.12",
			"0000000a 00000002 00000003 00000000 00000000 00000000 00000000 00000000 00000000 00000000 00000000 00000004 00000001 00000003 00000001\n", "[[1,10,2,3,4]]"},
		{"softnet", "no core numbers, before Linux 5.10",
			"0000000a 00000002 00000003 00000000 00000000 00000000 00000000 00000000 00000000 00000000 00000000\n", "error"},
		{"softnet", "garbled", "0000000a 0000zz02\n", "error"},
		{"softnet", "empty", "", "error"},
		{"pressure", "with full", "some avg10=1.00 avg60=12.50 avg300=0.00 total=1\nfull avg10=0.00 avg60=2.25 avg300=0.00 total=1\n",
			`{"some":12.5,"full":2.25}`},
		{"pressure", "CPU before Linux 5.13", "some avg10=1.00 avg60=0.00 avg300=0.00 total=1\n", `{"some":0,"full":null}`},
		{"pressure", "another average", "some avg10=1.00 avg300=0.00 total=1\n", "error"},
		{"pressure", "not a number", "some avg10=1.00 avg60=NaN avg300=0.00 total=1\n", "error"},
		{"pressure", "empty", "", "error"},
		{"meminfo", "with huge pages",
			"MemTotal:  400 kB\nMemAvailable:  100 kB\nSwapTotal: 8 kB\nSwapFree: 4 kB\nHugePages_Total: 1\nHugetlb: 200 kB\n",
			`{"total":409600,"available":102400,"huge_pages":204800,"swap_total":8192,"swap_free":4096}`},
		{"meminfo", "without huge pages", "MemTotal:  400 kB\nMemAvailable:  0 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n",
			`{"total":409600,"available":0,"huge_pages":0,"swap_total":0,"swap_free":0}`},
		{"meminfo", "nothing about what is available", "MemTotal:  400 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n", "error"},
		{"meminfo", "garbled", "MemTotal:  4x0 kB\nMemAvailable:  0 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n", "error"},
		{"disk", "17 fields, since Linux 5.5",
			" 10 126109 34665106  200  5   589955 120659424  30        0   896068  5226775   568345      114 71724400   139863  1121588   498586\n",
			"[15,230]"},
		{"disk", "11 fields", "10 0 0 200 5 0 0 30 0 0 0\n", "[15,230]"},
		{"disk", "cut off", "10 0 0 200 5\n", "error"},
		{"disk", "empty", "", "error"},
		{"number", "a number", "262144\n", "262144"},
		{"number", "empty", "", "error"},
	} {
		if got := parsers[c.file](c.content); got != c.want {
			t.Errorf("%s, %s: %s, want %s", c.file, c.name, got, c.want)
		}
		for i := range c.content { // a file that is cut off anywhere must not cause a panic
			parsers[c.file](c.content[:i])
		}
	}
}

func FuzzFilesOfTheKernel(f *testing.F) {
	f.Add("cpu0 10 20 30 1000 40 5 6 7 8 9\n")
	f.Add("some avg10=1.00 avg60=0.00 avg300=0.00 total=1\n")
	f.Fuzz(func(_ *testing.T, content string) {
		for _, parse := range parsers {
			parse(content)
		}
	})
}
