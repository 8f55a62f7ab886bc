package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/internal/testutil/texttest"
	"github.com/palisade/palisade/internal/util/text"
)

func TestFilesAreReadHoweverTheyWereSaved(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file")
	// saved returns a function that writes its argument to the file, and then calls read.
	saved := func(read func() (string, error)) func(string) (string, error) {
		return func(content string) (string, error) {
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				return "", err
			}
			return read()
		}
	}
	const token = "plt_0123456789abcdef"
	g := &Globals{TokenFile: path}
	texttest.Case[string]{Sample: token + "\n", Want: token, Read: saved(g.token)}.Check(t)
	texttest.Case[string]{Sample: token + "\n", Want: token, Read: saved(func() (string, error) { return readJoinToken(g, "") })}.Check(t)

	const password = "correct horse " + texttest.Name
	const spaces = "white space around the password"
	texttest.Case[string]{Sample: password + "\n", Want: password, Read: saved(func() (string, error) {
		return (&PasswordFlags{PasswordFile: path}).read(g, "bob")
	}), Refused: map[string]string{
		"spaces at the ends of lines": spaces, "tabs at the ends of lines": spaces, "no-break spaces at the ends of lines": spaces,
		"zero-width spaces at the ends of lines": spaces,
	}}.Check(t)

	const bulk = `{"target":{"account":"` + texttest.Name + `"}}`
	texttest.Case[string]{Sample: bulk + "\n", Want: bulk, Read: saved(func() (string, error) {
		raw, err := readUnpacked(g, path)
		if err != nil {
			return "", err
		}
		b, err := decodeText(raw)
		return text.Trim(string(b)), err
	})}.Check(t)
}
