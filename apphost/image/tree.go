package image

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/palisade/palisade/apphost/filetree"
)

// Kind says what an image has at a path.
type Kind int

// The values of Kind.
const (
	Missing Kind = iota
	File
	Folder
)

const (
	maxTreeBytes = 128 << 20 // of memory; enough for about 500,000 files
	nodeBytes    = 200
	maxPathBytes = 4096 // as in the kernel
)

// Tree describes the files that Unpack would write, without their contents.
type Tree struct {
	root  *node
	layer int // the one that is being read
	left  int // bytes of memory that it may still take
}

type node struct {
	fingerprint filetree.Fingerprint
	target      string           // of a symbolic link
	children    map[string]*node // of a folder
	layer       int              // the last one that has written it, or anything below it
}

// ReadTree reads all layers of an image in the fleet's form, but unpacks nothing.
func ReadTree(ctx context.Context, in io.Reader) (*Tree, error) {
	z, err := zstd.NewReader(in, zstd.WithDecoderMaxMemory(256<<20), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer z.Close()
	layers := tar.NewReader(contextReader{ctx, z})
	c, err := readConfig(layers)
	if err != nil {
		return nil, err
	}
	t := &Tree{root: &node{fingerprint: filetree.Folder}, left: maxTreeBytes}
	for t.layer = 1; t.layer <= len(c.Layers); t.layer++ {
		if _, err := layers.Next(); err != nil {
			return nil, fmt.Errorf("layer %d is missing: %w", t.layer, err)
		}
		if err := t.readLayer(ctx, tar.NewReader(layers)); err != nil {
			return nil, fmt.Errorf("layer %d: %w", t.layer, err)
		}
	}
	return t, nil
}

func (t *Tree) readLayer(ctx context.Context, layer *tar.Reader) error {
	for {
		h, err := layer.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case t.left < 0:
			return errors.New("the image has too many files")
		case max(len(h.Name), len(h.Linkname)) > maxPathBytes:
			return fmt.Errorf("the path or the link %.80q is too long", h.Name)
		}
		if err := t.add(h, contextReader{ctx, layer}); err != nil { // the holes of a sparse file are not read from the image
			return err
		}
	}
}

func (t *Tree) add(h *tar.Header, content io.Reader) error {
	dir, base := path.Split(path.Clean("/" + h.Name))
	dir, err := t.Resolve(dir)
	if err != nil || base == "" {
		return err
	}
	parent := t.root
	for part := range strings.FieldsFuncSeq(dir, isSlash) {
		parent = t.folder(parent, part)
	}
	switch hidden, isWhiteout := strings.CutPrefix(base, ".wh."); {
	case hidden == ".wh..opq":
		for name := range parent.children {
			t.hide(parent, name)
		}
	case isWhiteout:
		t.hide(parent, hidden)
	case h.Typeflag == tar.TypeDir:
		t.folder(parent, base)
	case h.Typeflag == tar.TypeSymlink:
		t.put(parent, base, node{fingerprint: filetree.OfLink(h.Linkname), target: h.Linkname})
	case h.Typeflag == tar.TypeReg:
		fingerprint, err := filetree.OfFile(h.FileInfo().Mode(), content)
		t.put(parent, base, node{fingerprint: fingerprint})
		return err
	case h.Typeflag == tar.TypeLink:
		dir, name := path.Split(path.Clean("/" + h.Linkname))
		dir, err := t.Resolve(dir)
		if linked := t.find(dir + "/" + name); linked != nil {
			t.put(parent, base, node{fingerprint: linked.fingerprint, target: linked.target})
		}
		return err
	default: // devices and pipes are not unpacked
		delete(parent.children, base)
	}
	return nil
}

func isSlash(r rune) bool { return r == '/' }

func (t *Tree) put(parent *node, name string, n node) *node {
	if parent.children == nil {
		parent.children = map[string]*node{}
	}
	n.layer, t.left = t.layer, t.left-nodeBytes-len(name)-len(n.target)
	parent.children[strings.Clone(name)] = &n
	return &n
}

// folder returns a child that is a folder, which it creates if necessary.
func (t *Tree) folder(parent *node, name string) *node {
	if n := parent.children[name]; n != nil && n.fingerprint == filetree.Folder {
		n.layer = t.layer
		return n
	}
	return t.put(parent, name, node{fingerprint: filetree.Folder})
}

// hide applies a whiteout, which removes only what lower layers have.
func (t *Tree) hide(parent *node, name string) {
	n := parent.children[name]
	if n == nil || n.layer < t.layer {
		delete(parent.children, name)
		return
	}
	for child := range n.children {
		t.hide(n, child)
	}
}

// find returns what is at a path without links, or nil.
func (t *Tree) find(name string) *node {
	n := t.root
	for part := range strings.FieldsFuncSeq(name, isSlash) {
		if n = n.children[part]; n == nil {
			break
		}
	}
	return n
}

// Resolve follows the image's links in a path.
func (t *Tree) Resolve(name string) (string, error) {
	return filetree.Resolve(name, func(name string) (string, bool) {
		if n := t.find(name); n != nil {
			return n.target, n.target != ""
		}
		return "", false
	})
}

// Kind returns what a path leads to.
func (t *Tree) Kind(name string) Kind {
	resolved, err := t.Resolve(name)
	switch n := t.find(resolved); {
	case err != nil || n == nil:
		return Missing
	case n.fingerprint == filetree.Folder:
		return Folder
	}
	return File
}

// List returns the same as filetree.List does for the unpacked image.
func (t *Tree) List(folders []string) (filetree.Listing, error) {
	listing, add, err := filetree.NewListing(folders, t.Resolve)
	if err != nil {
		return nil, err
	}
	left := maxTreeBytes // whole paths can take far more than the names in the tree
	var walk func(string, *node)
	walk = func(name string, n *node) {
		if left -= len(name); left < 0 {
			return
		}
		add(name, n.fingerprint)
		for child, below := range n.children {
			walk(name+"/"+child, below)
		}
	}
	if walk("", t.root); left < 0 {
		return nil, errors.New("the image has too many files")
	}
	return listing, nil
}
