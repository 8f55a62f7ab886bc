package text

import "bytes"

// KindError is the error for a file that is not text but, for example, a PDF or an archive.
type KindError struct{ Is, Advice string }

// Error implements error.
func (e *KindError) Error() string { return "it is " + e.Is + "; " + e.Advice }

// kindOf returns a KindError if a file begins like a type of file that people mistake for text.
func kindOf(head []byte) error {
	const table = "save it as CSV or as text in UTF-8"
	for _, k := range []struct{ begin, kind, advice string }{
		{"PK\x03\x04", "a spreadsheet's own file or a zip archive", table},
		{"\xd0\xcf\x11\xe0", "a file of an office program", table},
		{"%PDF-", "a PDF", table},
		{"{\\rtf", "a file of a text processor (RTF)", table},
		{"\x1f\x8b", "packed with gzip", "unpack it with gunzip"},
		{"BZh91AY&", "packed with bzip2", "unpack it with bunzip2"},
		{"\xfd7zXZ", "packed with xz", "unpack it with unxz"},
		{"\x28\xb5\x2f\xfd", "packed with zstd", "unpack it with unzstd"},
		{"7z\xbc\xaf", "a 7z archive", "unpack it"},
		{"Rar!", "a RAR archive", "unpack it"},
	} {
		if bytes.HasPrefix(head, []byte(k.begin)) {
			return &KindError{k.kind, k.advice}
		}
	}
	return nil
}
