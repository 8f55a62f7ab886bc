package files

import (
	"fmt"
	"os"
	"strings"

	"github.com/palisade/palisade/internal/util/text"
)

// ReadSecret reads a password or key from a file with one line. It refuses a file that other users of the machine can read.
func ReadSecret(path string) (string, error) {
	st, err := os.Stat(path)
	if err != nil {
		return "", err
	}
	if st.Mode().Perm()&0o077 != 0 {
		return "", fmt.Errorf("%s has mode %o: others can read it; run: chmod 600 %s", path, st.Mode().Perm(), path)
	}
	b, err := text.ReadFile(path)
	if err != nil {
		return "", err
	}
	secret := text.Trim(string(b))
	if secret == "" || strings.ContainsAny(secret, "\r\n") {
		return "", fmt.Errorf("%s does not hold one line", path)
	}
	return secret, nil
}
