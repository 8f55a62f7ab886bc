// Package tarball copies the files of a volume to and from a tar archive. Neither the folder nor the archive is trusted: every path goes
// through os.Root. Owners, modes, times and links are kept; devices, pipes and sockets are left out.
package tarball

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"syscall"

	"github.com/palisade/palisade/internal/util/compressed"
)

// ids is the number of users and groups in a container.
const ids = 65536

// Pack writes a folder as a tar archive with gzip. shift is subtracted from the ids of owners. Nobody may change the folder meanwhile.
func Pack(root *os.Root, to io.Writer, shift int) error { return pack(root, nil, to, shift) }

// pack is Pack that also writes the folder others, unless it is nil, under the name foldersInArchive.
func pack(root, others *os.Root, to io.Writer, shift int) error {
	z, _ := gzip.NewWriterLevel(to, gzip.BestSpeed) // the level is valid
	p := packer{root: root, to: tar.NewWriter(z), shift: shift, linked: map[uint64]string{}}
	if err := p.add("."); err != nil {
		return err
	}
	if others != nil {
		p.root, p.prefix = others, foldersInArchive
		if err := p.add("."); err != nil {
			return err
		}
	}
	return errors.Join(p.to.Close(), z.Close())
}

type packer struct {
	root   *os.Root
	to     *tar.Writer
	shift  int
	prefix string            // of the names in the archive
	linked map[uint64]string // by inode, the first name of each file that has several
}

func (p *packer) add(name string) error {
	info, err := p.root.Lstat(name)
	if err != nil || info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) != 0 {
		return err
	}
	target := ""
	if info.Mode()&fs.ModeSymlink != 0 {
		if target, err = p.root.Readlink(name); err != nil {
			return err
		}
	}
	h, err := tar.FileInfoHeader(info, target)
	if err != nil {
		return err
	}
	h.Name, h.Uid, h.Gid, h.Uname, h.Gname = path.Join(p.prefix, name), max(0, h.Uid-p.shift), max(0, h.Gid-p.shift), "", ""
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Nlink > 1 && h.Typeflag == tar.TypeReg {
		if first, seen := p.linked[stat.Ino]; seen {
			h.Typeflag, h.Linkname, h.Size = tar.TypeLink, first, 0
		} else {
			p.linked[stat.Ino] = h.Name
		}
	}
	if err := p.to.WriteHeader(h); err != nil || h.Typeflag != tar.TypeReg && !info.IsDir() {
		return err
	}
	f, err := p.root.Open(name)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		_, err = io.Copy(p.to, f)
		return errors.Join(err, f.Close())
	}
	names, err := f.Readdirnames(0)
	err = errors.Join(err, f.Close())
	slices.Sort(names)
	for i := 0; err == nil && i < len(names); i++ {
		err = p.add(path.Join(name, names[i]))
	}
	return err
}

// Unpack writes the files of a tar archive, with or without gzip, into an empty folder. shift is added to the ids of owners.
func Unpack(from io.Reader, root *os.Root, shift int) error {
	from, err := compressed.Gunzip(bufio.NewReader(from))
	counted := &counter{Reader: from}
	for archive := tar.NewReader(counted); err == nil; {
		var h *tar.Header
		counted.bytes = 0
		if h, err = archive.Next(); errors.Is(err, io.EOF) {
			return checkEnd(from, counted.bytes)
		} else if err == nil {
			if err := write(root, h, archive, shift); err != nil {
				return fmt.Errorf("%s: %w", h.Name, err)
			}
			_, err = io.Copy(io.Discard, archive) // so that the next count has no content
		}
	}
	return fmt.Errorf("it is not a whole tar archive: %w", err)
}

// counter counts the bytes that are read.
type counter struct {
	io.Reader
	bytes int
}

func (c *counter) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.bytes += n
	return n, err
}

// checkEnd returns an error unless an archive has its proper end. afterLast is the number of bytes that were read after the last file.
func checkEnd(rest io.Reader, afterLast int) error {
	const endMark, padding = 1024, 1 << 20
	if afterLast < endMark { // package tar also accepts an archive that is cut off between two files
		return errors.New("the archive is cut off")
	}
	_, err := io.CopyN(io.Discard, rest, padding) // gzip has its checksum at the end
	if errors.Is(err, io.EOF) {
		return nil
	}
	return errors.Join(errors.New("the archive is damaged at its end"), err)
}

// writeSparse writes a file with holes in place of blocks of zeros. Otherwise the sparse files of a volume might not fit into it again.
func writeSparse(f *os.File, content io.Reader, size int64) error {
	const blockSize = 4096
	block, zeros := make([]byte, blockSize), make([]byte, blockSize)
	for at := int64(0); at < size; at += blockSize {
		n, err := io.ReadFull(content, block[:min(blockSize, size-at)])
		if err == nil && !bytes.Equal(block[:n], zeros[:n]) {
			_, err = f.WriteAt(block[:n], at)
		}
		if err != nil {
			return err
		}
	}
	return f.Truncate(size)
}

func write(root *os.Root, h *tar.Header, content io.Reader, shift int) error {
	inside := func(name string) string { return path.Join(".", path.Join("/", name)) }
	name := inside(h.Name)
	if h.Uid < 0 || h.Uid >= ids || h.Gid < 0 || h.Gid >= ids {
		return fmt.Errorf("its owner %d:%d does not exist in a container", h.Uid, h.Gid)
	}
	err := makeParent(root, name, h.Uid+shift, h.Gid+shift)
	if err != nil {
		return err
	}
	switch h.Typeflag {
	case tar.TypeDir:
		err = root.MkdirAll(name, 0o700)
	case tar.TypeLink:
		return root.Link(inside(h.Linkname), name)
	case tar.TypeSymlink:
		if err := root.Symlink(h.Linkname, name); err != nil {
			return err
		}
		return root.Lchown(name, h.Uid+shift, h.Gid+shift)
	case tar.TypeReg, tar.TypeGNUSparse:
		var f *os.File
		if f, err = root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600); err == nil {
			err = errors.Join(writeSparse(f, content, h.Size), f.Close())
		}
	default:
		return nil
	}
	if err != nil {
		return err
	}
	mode := h.FileInfo().Mode() & (fs.ModePerm | fs.ModeSetgid | fs.ModeSticky)
	return errors.Join(root.Chown(name, h.Uid+shift, h.Gid+shift), root.Chmod(name, mode), root.Chtimes(name, h.ModTime, h.ModTime))
}

// makeParent makes the folders above a file that the archive does not list, for the owner of the file.
func makeParent(root *os.Root, name string, user, group int) error {
	parent := path.Dir(name)
	if _, err := root.Stat(parent); !errors.Is(err, fs.ErrNotExist) || parent == "." {
		return err
	}
	if err := makeParent(root, parent, user, group); err != nil {
		return err
	}
	return errors.Join(root.Mkdir(parent, 0o755), root.Lchown(parent, user, group))
}
