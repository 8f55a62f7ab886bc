package machine

import (
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/clitest"
	"github.com/palisade/palisade/internal/testutil/texttest"
)

func TestAJoinTokenIsReadHoweverItWasSaved(t *testing.T) {
	const token = "plt_0123456789abcdef"
	g := &cli.Globals{TokenFile: filepath.Join(t.TempDir(), "file")}
	read := func() (string, error) { return readJoinToken(g, "") }
	texttest.Case[string]{Sample: token + "\n", Want: token, Read: clitest.ReadSaved(g.TokenFile, read)}.Check(t)
}
