// Package tier keeps TestSlow… and TestRelease… out of a plain go test, which gives a package only ten minutes. They run if the suite or
// -run asks for them, and never with -short.
//
// Importing the package is enough, directly or through testenv. TestEverySlowTestIsLeftOut names the packages that have forgotten it.
package tier

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const costly = "^Test(Slow|Release)"

func init() { //nolint:gochecknoinits // it must run before the flags are parsed, also in packages without a TestMain
	if testing.Testing() {
		os.Args = withoutCostly(os.Args)
		readDeadline()
	}
}

// Strict reports whether the suite runs this program on a machine that must be able to run every test.
func Strict() bool { return os.Getenv("PALISADE_TEST_STRICT") != "" }

// Asked reports whether the suite or a flag has chosen the tests, unlike in a plain go test.
func Asked() bool {
	return Strict() || find(os.Args, "-test.run") >= 0 || find(os.Args, "-test.bench") >= 0
}

// find returns the index of a flag's last occurrence, or -1.
func find(args []string, flag string) int {
	for i, arg := range slices.Backward(args) {
		if arg == flag || strings.HasPrefix(arg, flag+"=") {
			return i
		}
	}
	return -1
}

func short(args []string) bool {
	i := find(args, "-test.short")
	if i < 0 {
		return false
	}
	_, value, hasValue := strings.Cut(args[i], "=")
	on, _ := strconv.ParseBool(value)
	return on || !hasValue
}

// withoutCostly adds the costly tests to -test.skip, unless they are wanted.
func withoutCostly(args []string) []string {
	runsTests := len(args) > 1 && strings.HasPrefix(args[1], "-test.") // some test programs also stand in for other programs
	wanted := (Strict() || find(args, "-test.run") >= 0) && !short(args)
	if !runsTests || wanted {
		return args
	}
	return skipping(args, costly)
}

// skipping adds a pattern to -test.skip.
func skipping(args []string, pattern string) []string {
	args = slices.Clone(args)
	switch i := find(args, "-test.skip"); {
	case i < 0:
		return slices.Insert(args, 1, "-test.skip="+pattern)
	case args[i] == "-test.skip=":
		args[i] += pattern
	case args[i] != "-test.skip": // go test always joins a flag and its value
		args[i] += "|" + pattern
	}
	return args
}
