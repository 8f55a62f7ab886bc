package tier

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

const childVariable = "PALISADE_TEST_TIER_CHILD"

// In a child process, only these examples run.
func TestMain(m *testing.M) {
	if os.Getenv(childVariable) == "" {
		os.Exit(m.Run())
	}
	var examples []testing.InternalTest
	for _, name := range []string{"Quick", "Slow", "Release"} {
		examples = append(examples, testing.InternalTest{Name: "Test" + name, F: func(*testing.T) { fmt.Print(name, " ") }})
	}
	if os.Getenv(childVariable) == "late" { // the deadline passes during the last example
		examples = append(examples, testing.InternalTest{Name: "TestLate", F: func(t *testing.T) {
			SkipIfLate(t)
			fmt.Printf("inherited=%q ", os.Getenv(deadlineVariable))
			deadline = time.Unix(1, 0)
			t.Run("subtest", func(t *testing.T) { SkipIfLate(t); fmt.Print("subtest ") })
			SkipIfLate(t)
			fmt.Print("end ")
		}})
	}
	testing.Main(regexp.MatchString, examples, nil, nil)
}

func TestCostlyTestsRunOnlyOnRequest(t *testing.T) {
	for _, c := range []struct{ flags, strict, want string }{
		{"-test.count=1", "", "Quick "},
		{"-test.count=1", "1", "Quick Slow Release "},
		{"-test.run=Slow", "", "Slow "},
		{"-test.run Release -test.short=false", "", "Release "},
		{"-test.run=. -test.short=true", "", "Quick "},
		{"-test.short", "1", "Quick "},
		{"-test.skip=Other/subtest", "", "Quick "},
		{"-test.skip=", "", "Quick "},
		{"-test.skip=Quick", "", ""},
	} {
		cmd := exec.Command(os.Args[0], strings.Fields(c.flags)...)
		cmd.Env = append(os.Environ(), childVariable+"=1", "PALISADE_TEST_STRICT="+c.strict)
		if out, err := cmd.Output(); err != nil || !strings.HasPrefix(string(out), c.want+"PASS") {
			t.Errorf("%+v: %q, %v", c, out, err)
		}
	}
}

func TestNoTestStartsAfterTheDeadline(t *testing.T) {
	const untilLate = `Quick Slow Release inherited="" subtest `
	for value, want := range map[string]string{"": untilLate, "99999999999": untilLate, "1": ""} {
		cmd := exec.Command(os.Args[0], "-test.count=1")
		cmd.Env = append(os.Environ(), childVariable+"=late", "PALISADE_TEST_STRICT=1", deadlineVariable+"="+value)
		if out, err := cmd.Output(); err != nil || !strings.HasPrefix(string(out), want+"PASS") {
			t.Errorf("with the deadline %q: %q, %v", value, out, err)
		}
	}
}
