package keys

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestEverySecretFileOfTheConfigIsListed(t *testing.T) {
	text, err := os.ReadFile("../../cmd/palisade/testdata/promised-config.txt")
	if err != nil {
		t.Fatal(err)
	}
	want := regexp.MustCompile(`(?m)^\S+_(file|key)\b`).FindAllString(string(text), -1)
	want = slices.DeleteFunc(want, func(key string) bool { return strings.HasSuffix(key, ".ca_file") })
	if got := untracked(fsm.NewStore().View())[0].Names; !slices.Equal(got, want) {
		t.Errorf("listed are %v, want %v", got, want)
	}
}
