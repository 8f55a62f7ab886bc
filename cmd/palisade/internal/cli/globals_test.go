package cli

import (
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/clitest"
	"github.com/palisade/palisade/internal/testutil/texttest"
)

func TestATokenFileIsReadHoweverItWasSaved(t *testing.T) {
	const token = "plt_0123456789abcdef"
	g := &Globals{TokenFile: filepath.Join(t.TempDir(), "file")}
	texttest.Case[string]{Sample: token + "\n", Want: token, Read: clitest.ReadSaved(g.TokenFile, g.token)}.Check(t)
}
