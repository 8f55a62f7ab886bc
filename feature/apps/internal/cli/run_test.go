package cli

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/internal/util/console"
)

func TestAWrongVariableIsRefusedWithoutShowingIt(t *testing.T) {
	for _, given := range []string{
		"postgres://shop:s3cret@db/shop", "postgres://shop:s3cret@db/shop?sslmode=require", "s3cretS3cretS3cretS3cret==", "PASSWORD=s3cret\xe4",
	} {
		if _, err := variables([]string{given}); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("--env %q: %v", given, err)
		}
	}
}

func TestTheCommandFollowsTheDashes(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, content := range map[string][]byte{"-new.tar": imagetest.Archive(t, "hello").Bytes(), "work": []byte("#!/bin/sh\n")} {
		if err := os.WriteFile(name, content, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ typed, want string }{
		{"shop.tar", " <nil>"}, {"shop new.tar", "new.tar <nil>"}, {"-- shop new.tar", "new.tar <nil>"}, {"-- shop.tar", " <nil>"},
		{"shop.tar -- work", " &[work]"}, {"shop -- work -v", " &[work -v]"}, {"shop new.tar -- work", "new.tar &[work]"},
		{"shop new.tar work", "error"}, {"shop -- -new.tar", "-new.tar <nil>"}, {"shop -- work", " &[work]"},
	} {
		words := append(strings.Fields(strings.Replace(c.typed, "-- ", "", 1)), "")
		parsed := runCmd{Next: words[1], Command: words[min(2, len(words)-1) : len(words)-1]}
		command, err := parsed.command(console.Arguments(strings.Fields(c.typed)))
		got := fmt.Sprintf("%s %v", parsed.Next, command)
		if err != nil {
			got = "error"
		}
		if got != c.want {
			t.Errorf("app run %s: %q, want %q", c.typed, got, c.want)
		}
	}
	if words, err := splitCommand(`sh -c 'a && b' "c d"`); fmt.Sprintf("%q", words) != `["sh" "-c" "a && b" "c d"]` {
		t.Errorf("%q, %v", words, err)
	}
	if words, err := splitCommand("migrate && seed"); err == nil {
		t.Errorf("a command for a shell becomes %q", words)
	}
}

func TestLinksAreParsed(t *testing.T) {
	got, err := parseLinks("db1:5432", "cache=db1@203.0.113.3:6379")
	want := []apitypes.LinkRequest{{VM: "db1", Port: 5432},
		{Name: "cache", VM: "db1", Address: netip.MustParseAddr("203.0.113.3"), Port: 6379}}
	if !slices.Equal(got, want) {
		t.Errorf("the links are %+v (%v), want %+v", got, err, want)
	}
}
