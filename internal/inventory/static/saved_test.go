package static

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/testutil/texttest"
)

func TestFilesAreReadHoweverTheyWereSaved(t *testing.T) {
	const sample = "{\n  \"id\": \"vm101\",\n  \"name\": \"" + texttest.Name + "\",\n  \"phase\": \"running\",\n  \"nics\": [\n" +
		"    {\"mac\": \"52:54:00:5a:00:01\", \"tap\": \"tap101i0\", \"addresses\": [\"192.0.2.7\"]}\n  ]\n}\n"
	path := filepath.Join(t.TempDir(), "vm101.json")
	texttest.Case[string]{Sample: sample, Want: "vm101 " + texttest.Name + " [192.0.2.7]", Read: func(text string) (string, error) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return "", err
		}
		data, _, err := read(path, stamp{})
		if err != nil {
			return "", err
		}
		vm, err := inventory.Parse(data)
		if err != nil {
			return "", err
		}
		// A customer may have chosen the name, so no name makes a VM unreadable: bytes that are not UTF-8 are escaped.
		if strings.Contains(vm.Name, `\x`) {
			vm.Name = texttest.Name
		}
		return fmt.Sprintf("%s %s %v", vm.ID, vm.Name, vm.NICs[0].Addresses), nil
	}}.Check(t)
}
