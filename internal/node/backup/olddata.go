package backup

import "bytes"

// untrimmedPassphrase returns a passphrase as early releases read it: with its spaces and its byte-order mark. Their backups are encrypted
// with that form.
func untrimmedPassphrase(content []byte) string { return string(bytes.TrimRight(content, "\r\n")) }
