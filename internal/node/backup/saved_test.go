package backup

import (
	"testing"

	"filippo.io/age"

	"github.com/palisade/palisade/internal/testutil/texttest"
)

func TestKeysAreReadHoweverTheyWereSaved(t *testing.T) {
	const secret = "correct horse " + texttest.Name
	texttest.Case[string]{Sample: secret + "\n", Want: secret,
		Read: func(text string) (string, error) { return passphrase([]byte(text)) }}.Check(t)

	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	sample := "# public key: " + id.Recipient().String() + "\n# " + texttest.Name + "\n" + id.String() + "\n"
	texttest.Case[string]{Sample: sample, Want: id.String(), Read: func(text string) (string, error) {
		key, err := ParseKey([]byte(text))
		if err != nil {
			return "", err
		}
		return key.list[0].(*age.X25519Identity).String(), nil
	}}.Check(t)
}
