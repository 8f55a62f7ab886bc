package apicmd

import (
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/clitest"
	"github.com/palisade/palisade/internal/testutil/texttest"
	"github.com/palisade/palisade/internal/util/text"
)

func TestFilesAreReadHoweverTheyWereSaved(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file")
	g := &cli.Globals{}

	const password = "correct horse " + texttest.Name
	const spaces = "white space around the password"
	texttest.Case[string]{Sample: password + "\n", Want: password, Read: clitest.ReadSaved(path, func() (string, error) {
		return (&PasswordFlags{PasswordFile: path}).read(g, "bob")
	}), Refused: map[string]string{
		"spaces at the ends of lines": spaces, "tabs at the ends of lines": spaces, "no-break spaces at the ends of lines": spaces,
		"zero-width spaces at the ends of lines": spaces,
	}}.Check(t)

	const bulk = `{"target":{"account":"` + texttest.Name + `"}}`
	texttest.Case[string]{Sample: bulk + "\n", Want: bulk, Read: clitest.ReadSaved(path, func() (string, error) {
		raw, err := ReadUnpacked(g, path)
		if err != nil {
			return "", err
		}
		b, err := DecodeText(raw)
		return text.Trim(string(b)), err
	})}.Check(t)
}
