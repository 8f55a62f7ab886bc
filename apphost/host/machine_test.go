package host

import (
	"fmt"
	"strings"
	"testing"
)

func TestAMachineWithoutE2imageCannotJoinAsAnAppHost(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if err := tryBack(t.Context(), dir(t.TempDir())); !strings.Contains(fmt.Sprint(err), "e2image: install the package e2fsprogs") {
		t.Errorf("the test of the machine ends with %v", err)
	}
}

func TestWrongSizesAreRefused(t *testing.T) {
	for _, text := range []string{"", "G", "2", "-1GiB", "NaNG", "InfG", "2000000TiB"} {
		var s Size
		if err := s.UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q is read as %d bytes", text, s)
		}
	}
}

func TestSizesAreReadable(t *testing.T) {
	for bytes, want := range map[Size]string{0: "0 B", 300: "300 B", 512 << 10: "512 KiB", 512 << 20: "512 MiB", 3 << 29: "1.5 GiB"} {
		if got := bytes.String(); got != want {
			t.Errorf("%d bytes are %q, want %q", int64(bytes), got, want)
		}
	}
}
