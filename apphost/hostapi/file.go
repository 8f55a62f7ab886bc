package hostapi

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/palisade/palisade/internal/pki"
)

// ConfigFile is a read-only file in a container, such as the app's configuration.
type ConfigFile struct {
	ID      string `json:"id"`      // the name under which Back.Environment has the file's key. No variable can have this name
	Path    string `json:"path"`    // in the container
	Content []byte `json:"content"` // encrypted by EncryptFile
}

const filePurpose = "palisade app file"

// EncryptFile encrypts the content of a file with a new random key. The key ends with a hash of the content, for SameContent. The hash
// must stay as secret as the key, because it would confirm a guessed password.
func EncryptFile(content []byte) (encrypted []byte, key string, err error) {
	secret, hash := pki.NewSecret(), sha256.Sum256(content)
	encrypted, err = pki.Seal(secret, filePurpose, content)
	return encrypted, base64.StdEncoding.EncodeToString(secret) + "." + base64.RawStdEncoding.EncodeToString(hash[:16]), err
}

// SameContent reports whether two keys from EncryptFile belong to files with the same content.
func SameContent(key, other string) bool {
	_, hash, _ := strings.Cut(key, ".")
	return strings.HasSuffix(other, "."+hash)
}

// DecryptFiles returns the contents of files by their paths. It removes their keys from the environment, so that only variables remain.
func DecryptFiles(files []ConfigFile, environment map[string]string) (map[string][]byte, error) {
	if len(files) == 0 {
		return nil, nil
	}
	contents := map[string][]byte{}
	for _, f := range files {
		encoded, _, _ := strings.Cut(environment[f.ID], ".")
		key, err := base64.StdEncoding.DecodeString(encoded)
		if err == nil {
			contents[f.Path], err = pki.Open(key, filePurpose, f.Content)
		}
		if err != nil {
			return nil, fmt.Errorf("the file %s can't be decrypted; set it again with --file: %w", f.Path, err)
		}
		delete(environment, f.ID)
	}
	return contents, nil
}

// EnvironmentID returns the id for which the environment of a place is sealed. With files, it differs from the id of the place. So a host
// whose release does not know files can't decrypt the environment, and does not start the app without its files.
func EnvironmentID(place string, hasFiles bool) string {
	if hasFiles {
		return place + " with files"
	}
	return place
}
