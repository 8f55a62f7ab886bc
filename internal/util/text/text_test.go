package text

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"pgregory.net/rapid"

	"github.com/palisade/palisade/internal/testutil/proptest"
	"github.com/palisade/palisade/internal/testutil/texttest"
)

func TestTextIsReadHoweverItWasSaved(t *testing.T) {
	t.Parallel()
	const sample = "\"" + texttest.Name + "\", 192.0.2.1\n\nlast\n"
	lines := func(r io.Reader) ([]string, error) {
		b, err := io.ReadAll(NewReader(r))
		var out []string
		for line := range strings.Lines(string(b)) {
			if line = Trim(line); line != "" {
				out = append(out, line)
			}
		}
		return out, err
	}
	want := []string{`"Иванов", 192.0.2.1`, "last"}
	texttest.Case[[]string]{Sample: sample, Want: want, Read: func(s string) ([]string, error) { return lines(strings.NewReader(s)) }}.Check(t,
		texttest.Joined(sample))
	texttest.Case[[]string]{Sample: sample, Want: want,
		Read: func(s string) ([]string, error) { return lines(iotest.OneByteReader(strings.NewReader(s))) }}.Check(t)
	for _, short := range []string{"", "\ufeff", "a", "\n"} {
		if got, err := io.ReadAll(NewReader(strings.NewReader(short))); err != nil || string(got) != strings.TrimPrefix(short, "\ufeff") {
			t.Errorf("%q: %q, %v", short, got, err)
		}
	}
}

// TestFilesThatAreNoText: the error names the type of the file. A text that only begins like a packed file is read.
func TestFilesThatAreNoText(t *testing.T) {
	for text, want := range map[string]string{"%PDF-1.7\n": "a PDF", "PK\x03\x04\x14": "a spreadsheet", "BZh91AY&SY": "packed with bzip2",
		"BZhukov,192.0.2.1\n": ""} {
		_, err := io.ReadAll(NewReader(strings.NewReader(text)))
		if kind := (*KindError)(nil); errors.As(err, &kind) != (want != "") || kind != nil && !strings.Contains(kind.Is, want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// TestNothingUnseenIsAroundLines: parsers of JSON, TOML and PEM accept only the white space of ASCII.
func TestNothingUnseenIsAroundLines(t *testing.T) {
	t.Parallel()
	const want = "{\n  \"name\": \"a\u00a0b\"\n}\n"
	for _, saved := range []string{want, "{\u200b\n  \"name\": \"a\u00a0b\"\n\ufeff}\u00a0\n",
		"\ufeff{ \u00a0\r\n  \"name\": \"a\u00a0b\"\r\n\u00a0 }\r\n"} {
		if got, err := Bytes([]byte(saved)); err != nil || string(got) != want {
			t.Errorf("%q became %q, %v", saved, got, err)
		}
	}
}

func TestOtherEncodingsAreRefusedWithTheLine(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "unpaid.txt")
	for content, want := range map[string]string{
		"ok\r\n\r\n\xc8\xe2\xe0\xed\xee\xe2\n": "line 3 is not UTF-8; save the text as UTF-8",
		"ab\x00\n":                             "line 1 has a zero byte; save the text as UTF-8, or as UTF-16 with a byte-order mark",
		"\ufeffok\n\xfc\n":                     "line 2 is not UTF-8; save the text as UTF-8",
		"cut \xd0":                             "line 1 is not UTF-8; save the text as UTF-8",
		"\x1f\x8b\x08\x00":                     "it is packed with gzip; unpack it with gunzip",
		"%PDF-1.7\n":                           "it is a PDF; save it as CSV or as text in UTF-8",
	} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadFile(path); err == nil || err.Error() != path+": "+want {
			t.Errorf("%q: %v", content, err)
		}
	}
	if got, err := io.ReadAll(NewLenientReader(strings.NewReader("\ufeff\xc8\r\n"))); err != nil || string(got) != "\xc8\n" {
		t.Errorf("lenient: %q, %v", got, err)
	}
}

// UTF-16 without a mark can be valid UTF-8, also if it begins with an empty line or with letters that have no zero byte.
func TestUTF16NeedsItsMark(t *testing.T) {
	t.Parallel()
	for _, sample := range []string{"192.0.2.1", "\n192.0.2.1\n", texttest.Name + "\r\n192.0.2.1\r\n"} {
		for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
			saved, _ := unicode.UTF16(order, unicode.IgnoreBOM).NewEncoder().String(sample)
			for _, newReader := range []func(io.Reader) io.Reader{NewReader, NewLenientReader} {
				if got, err := io.ReadAll(newReader(strings.NewReader(saved))); err == nil || !strings.Contains(err.Error(), "byte-order mark") {
					t.Errorf("%q: %q, %v", saved, got, err)
				}
			}
		}
	}
	const stray = "192.0.2.1\n192.0.2.2\n# \x00\n"
	if got, err := io.ReadAll(NewLenientReader(strings.NewReader(stray))); err != nil || string(got) != stray {
		t.Errorf("a zero byte in a comment: %q, %v", got, err)
	}
}

// TestAnyBytes: whatever the bytes are, and in whatever pieces they arrive, the result is the original text or an error.
func TestAnyBytes(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		parts := rapid.SliceOf(rapid.SampledFrom([]string{"a", "\n", "\r", "\r\n", "й", "🧑", "\xd0", "\xf0\x9f", "\x00", "\xff"})).Draw(t,
			"parts")
		in := "xx" + strings.Join(parts, "")
		got, err := io.ReadAll(NewReader(iotest.HalfReader(strings.NewReader(in))))
		bytewise, err2 := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(in))))
		if (err == nil) != (err2 == nil) || err == nil && string(got) != string(bytewise) {
			t.Fatalf("%q, %v; byte by byte %q, %v", got, err, bytewise, err2)
		}
		valid := utf8.ValidString(in) && !strings.Contains(in, "\x00")
		want := strings.ReplaceAll(strings.ReplaceAll(in, "\r\n", "\n"), "\r", "\n")
		var wrong *EncodingError
		if valid && (err != nil || string(got) != want) || !valid && !errors.As(err, &wrong) {
			t.Fatalf("%q became %q, %v", in, got, err)
		}
	})
}

func TestTrim(t *testing.T) {
	t.Parallel()
	for _, s := range []string{"acct-42", " acct-42\u00a0", "\ufeffacct-42\r\n", "\u200bacct-42\t"} {
		if got := Trim(s); got != "acct-42" {
			t.Errorf("%q became %q", s, got)
		}
	}
}

func FuzzReader(f *testing.F) {
	f.Add([]byte("\ufeffa\r\nb"))
	f.Add([]byte("\xff\xfea\x00"))
	f.Fuzz(func(t *testing.T, in []byte) {
		if got, err := io.ReadAll(NewReader(strings.NewReader(string(in)))); err == nil &&
			(!utf8.Valid(got) || strings.ContainsAny(string(got), "\r")) {
			t.Errorf("%q became %q", in, got)
		}
	})
}
