package parse

import (
	"archive/zip"
	"bytes"
	"cmp"
	"compress/gzip"
	"io"
	"net/http"
	"path"
	"strings"

	"github.com/palisade/palisade/internal/util/compressed"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	maxUnpacked = 16 << 20 // bytes, over all archives of a report
	maxNesting  = 2        // archives in archives

	damaged  = "it is damaged or encrypted"
	tooLarge = "it exceeds a limit"
	picture  = "pictures and videos are not read"
)

// Attachment is a part of a mail other than its body.
type Attachment struct {
	Name, Type string
	Bytes      int
	Unread     string // why it was not read, or not wholly; "" if it was
}

// file is the text of an attachment or of a file in it.
type file struct {
	name, text string
	attachment int // index
}

// attach lists an attachment and reads it.
func (c *content) attach(a Attachment, data []byte) {
	switch {
	case strings.HasPrefix(a.Type, "image/"), strings.HasPrefix(a.Type, "video/"):
		a.Unread = picture
	case strings.HasSuffix(a.Type, "-signature"):
		a.Unread = "signatures are not checked"
	default:
		a.Unread = cmp.Or(c.open(a.Name, data, 0), a.Unread)
		c.incomplete = c.incomplete || a.Unread != "" && a.Unread != picture
		c.cut = c.cut || a.Unread == tooLarge
	}
	c.attachments = append(c.attachments, a)
}

func isZIP(data []byte) bool { return bytes.HasPrefix(data, []byte("PK\x03\x04")) }

// open reads a file by its content, because senders give tables all kinds of types. It returns why it could not.
func (c *content) open(name string, data []byte, depth int) (unread string) {
	const unknown = "files of this type are not read"
	extension := strings.ToLower(path.Ext(name))
	switch sniffed := http.DetectContentType(data); {
	case extension == ".xlsx" || extension == ".docx" || extension == ".ods" || extension == ".odt" || extension == ".eml":
		return unknown
	case (isZIP(data) || compressed.IsGzip(data)) && depth >= maxNesting:
		return tooLarge
	case isZIP(data):
		return c.openZIP(data, depth)
	case compressed.IsGzip(data):
		packed, err := gzip.NewReader(bytes.NewReader(data))
		if err != nil {
			return damaged
		}
		return c.unpack(strings.TrimSuffix(name, ".gz"), packed, depth)
	case strings.HasPrefix(sniffed, "image/") && depth == 0:
		return picture
	case !strings.HasPrefix(sniffed, "text/") && extension != ".csv":
		return unknown
	}
	data, err := io.ReadAll(text.NewLogReader(bytes.NewReader(data)))
	if err != nil {
		return err.Error()
	}
	if r, ok := readXARF(data); !ok {
		c.files = append(c.files, file{name: short(name), text: string(data), attachment: len(c.attachments)})
	} else if c.xarf == nil {
		c.xarf = &r
	} else {
		c.cut = true
		return "only the first XARF report of a mail is read"
	}
	return ""
}

func (c *content) openZIP(data []byte, depth int) (unread string) {
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return damaged
	}
	left := uint64(len(data)) // files that overlap would have the same bytes unpacked again and again
	for _, f := range archive.File {
		if c.parts++; c.parts > maxParts || f.CompressedSize64 > left {
			return tooLarge
		}
		left -= f.CompressedSize64
		packed, err := f.Open()
		if err != nil {
			unread = damaged
			continue
		}
		unread = cmp.Or(c.unpack(f.Name, packed, depth), unread)
	}
	return unread
}

func (c *content) unpack(name string, packed io.ReadCloser, depth int) (unread string) {
	defer packed.Close()
	data, err := io.ReadAll(io.LimitReader(packed, int64(maxUnpacked-c.unpacked+1)))
	if c.unpacked += len(data); c.unpacked > maxUnpacked {
		data, unread = data[:bytes.LastIndexByte(data, '\n')+1], tooLarge // an address that is cut would be another one
	} else if err != nil {
		return damaged
	}
	return cmp.Or(unread, c.open(name, data, depth+1))
}
