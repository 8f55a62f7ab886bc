package filetree

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
)

// Fingerprint is equal for files with the same type and content. Times and owners don't count, because each build may change them.
type Fingerprint string

// Fingerprints that are not hashes.
const (
	Folder  Fingerprint = "folder"
	Unknown Fingerprint = "unknown" // differs from that of every file
)

type copyBuffer [32 << 10]byte

var copyBuffers = sync.Pool{New: func() any { return new(copyBuffer) }} //nolint:gochecknoglobals // only saves allocations

// OfFile returns the fingerprint of a regular file.
func OfFile(mode fs.FileMode, content io.Reader) (Fingerprint, error) {
	kind, sum := "file:", sha256.New()
	if mode&0o111 != 0 {
		kind = "program:"
	}
	buffer, _ := copyBuffers.Get().(*copyBuffer)
	defer copyBuffers.Put(buffer)
	_, err := io.CopyBuffer(sum, content, buffer[:])
	return Fingerprint(kind + hex.EncodeToString(sum.Sum(nil)[:16])), err
}

// OfLink returns the fingerprint of a symbolic link.
func OfLink(target string) Fingerprint {
	return Fingerprint(fmt.Sprintf("link:%.16x", sha256.Sum256([]byte(target))))
}

// Files has all that is below a folder, by relative path.
type Files map[string]Fingerprint

// Changed returns the paths that base lacks, or has with another fingerprint. They are sorted, so a folder comes before its files.
func (f Files) Changed(base Files) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f)), func(name string) bool { return f[name] == base[name] })
}

// Listing has an image's files in the folders of a volume, by the path of the folder. A file belongs only to the innermost folder.
type Listing map[string]Files

// NewListing returns a listing without files, and a function that adds one by its absolute path, if it is below one of the folders.
// resolve follows the image's links.
func NewListing(folders []string, resolve func(string) (string, error)) (Listing, func(name string, f Fingerprint), error) {
	listing, resolved := Listing{}, make([]string, len(folders))
	for i, folder := range folders {
		var err error
		if resolved[i], err = resolve(folder); err != nil {
			return nil, nil, err
		}
		listing[folder] = Files{}
	}
	return listing, func(name string, f Fingerprint) {
		if inner := Innermost(resolved, name); inner != "" && inner != name {
			listing[folders[slices.Index(resolved, inner)]][strings.TrimPrefix(name, inner+"/")] = f
		}
	}, nil
}

// List returns the files of an unpacked image in these folders.
func List(image *os.Root, folders []string) (Listing, error) {
	listing, add, err := NewListing(folders, func(folder string) (string, error) { return ResolveIn(image, folder) })
	if err != nil {
		return nil, err
	}
	for _, folder := range folders {
		resolved, _ := ResolveIn(image, folder) // NewListing has resolved it without an error
		if err := walk(image, resolved, add); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return listing, nil
}

// walk calls add for name and all below it. Unlike fs.WalkDir, it takes names that are not UTF-8.
func walk(image *os.Root, name string, add func(string, Fingerprint)) error {
	if target, err := image.Readlink("." + name); err == nil {
		add(name, OfLink(target))
		return nil
	}
	f, err := image.Open("." + name)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !info.IsDir() {
		fingerprint, err := OfFile(info.Mode(), f)
		add(name, fingerprint)
		return err
	}
	add(name, Folder)
	names, err := f.Readdirnames(0)
	for i := 0; err == nil && i < len(names); i++ {
		err = walk(image, name+"/"+names[i], add)
	}
	return err
}

// Encode returns the listing as lines of text: each folder, followed by its files. Equal listings give the same text.
func (l Listing) Encode() []byte {
	var b bytes.Buffer
	for _, folder := range slices.Sorted(maps.Keys(l)) {
		fmt.Fprintf(&b, "%s %q\n", heading, folder)
		for _, name := range slices.Sorted(maps.Keys(l[folder])) {
			fmt.Fprintf(&b, "%s %q\n", l[folder][name], name)
		}
	}
	return b.Bytes()
}

const (
	heading         = "in"
	maxListingBytes = 128 << 20
	maxListingLines = 1_500_000 // enough for the files of two images; a listing can come from a customer's archive
)

// Decode reads what Listing.Encode has written.
func Decode(r io.Reader) (Listing, error) { return decode(r, maxListingLines) }

func decode(r io.Reader, linesLeft int) (Listing, error) {
	limited := &io.LimitedReader{R: r, N: maxListingBytes}
	listing, lines := Listing{}, bufio.NewScanner(limited)
	var files Files
	for ; linesLeft >= 0 && lines.Scan(); linesLeft-- {
		var word, name string
		switch _, err := fmt.Sscanf(lines.Text(), "%s %q", &word, &name); {
		case err == nil && word == heading:
			files = Files{}
			listing[name] = files
		case err == nil && files != nil:
			files[name] = Fingerprint(word)
		default:
			return nil, fmt.Errorf("the list of the image's files is damaged at %.80q", lines.Text())
		}
	}
	if limited.N == 0 || linesLeft < 0 {
		return nil, errors.New("the list of the image's files is too long")
	}
	return listing, lines.Err()
}
