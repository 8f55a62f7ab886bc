package backup

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"filippo.io/age"

	"github.com/palisade/palisade/internal/util/text"
)

// MaxRecipients is the largest number of recipients of one backup.
const MaxRecipients = 16

// minPassphrase is the shortest length of a passphrase, in bytes. scrypt makes guessing slow, but a short passphrase can still be guessed.
const minPassphrase = 16

// Recipients are the age recipients that can decrypt a backup.
type Recipients struct{ list []age.Recipient }

// ParseRecipients reads age recipients ("age1…"). An error names the invalid one.
func ParseRecipients(texts []string) (Recipients, error) {
	var out Recipients
	switch {
	case len(texts) == 0:
		return out, errors.New("a backup needs a recipient")
	case len(texts) > MaxRecipients:
		return out, fmt.Errorf("%d recipients are too many, %d are allowed", len(texts), MaxRecipients)
	}
	for _, text := range texts {
		got, err := age.ParseRecipients(strings.NewReader(text))
		if err != nil || len(got) != 1 {
			return Recipients{}, fmt.Errorf("%.80q is not a valid age recipient; one begins with age1 and is made by age-keygen", text)
		}
		out.list = append(out.list, got[0])
	}
	return out, nil
}

// ForPassphrase makes a backup readable with a passphrase. White space around the passphrase is ignored.
func ForPassphrase(content []byte) (Recipients, error) {
	pass, err := passphrase(content)
	if err != nil {
		return Recipients{}, fmt.Errorf("the passphrase: %w", err)
	}
	if len(pass) < minPassphrase {
		return Recipients{}, fmt.Errorf("the passphrase has %d bytes; anyone who has the file can guess a short one; use at least %d",
			len(pass), minPassphrase)
	}
	r, err := age.NewScryptRecipient(pass)
	if err != nil {
		return Recipients{}, errors.New("the passphrase can't be used")
	}
	return Recipients{[]age.Recipient{r}}, nil
}

func passphrase(content []byte) (string, error) {
	clean, err := text.Bytes(content)
	return text.Trim(string(clean)), err
}

// Key decrypts backups.
type Key struct{ list []age.Identity }

// GenerateKey returns a new age identity, for ParseKey, and its recipient, for ParseRecipients.
func GenerateKey() (secret, public string, err error) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", fmt.Errorf("make a key: %w", err)
	}
	return id.String(), id.Recipient().String(), nil
}

// ParseKey reads a file of age identities ("AGE-SECRET-KEY-1…"), as age-keygen writes it.
func ParseKey(content []byte) (Key, error) {
	clean, err := text.Bytes(content)
	if err != nil {
		return Key{}, fmt.Errorf("the age identities: %w", err)
	}
	var lines bytes.Buffer
	for line := range bytes.Lines(clean) {
		lines.Write(text.TrimBytes(line))
		lines.WriteByte('\n')
	}
	ids, err := age.ParseIdentities(&lines)
	if err != nil {
		return Key{}, errors.New("this is not a file of age identities; age-keygen makes one") // the library's error could quote a secret key
	}
	return Key{ids}, nil
}

// FromPassphrase returns the key of a backup that was made with ForPassphrase. It refuses only an empty passphrase. With a wrong one, Read
// returns an error.
func FromPassphrase(content []byte) (Key, error) {
	tries := []string{untrimmedPassphrase(content)}
	if pass, err := passphrase(content); err == nil && pass != tries[0] {
		tries = append(tries, pass)
	}
	var key Key
	for _, pass := range tries {
		id, err := age.NewScryptIdentity(pass)
		if err != nil {
			return Key{}, errors.New("the passphrase is empty")
		}
		key.list = append(key.list, id)
	}
	return key, nil
}

// Courier is a key for one transfer. A node encrypts the backup for it, and the program that asked for the backup decrypts it, checks it,
// and encrypts it for the final recipients. So a node never gets a passphrase, and nobody else can read the backup on the way.
type Courier struct{ id *age.X25519Identity }

// NewCourier makes a key that exists only in memory.
func NewCourier() (Courier, error) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		return Courier{}, fmt.Errorf("make a key: %w", err)
	}
	return Courier{id}, nil
}

// Recipient returns the public part, which the node gets.
func (c Courier) Recipient() string { return c.id.Recipient().String() }

// Key decrypts the data that was written for the courier.
func (c Courier) Key() Key { return Key{[]age.Identity{c.id}} }
