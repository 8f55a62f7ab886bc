package imagestore

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/internal/linux/sandbox"
)

// maxConversions is how many archives a node converts at once. An account uploads one at a time, so it can't take all slots.
const maxConversions = 3

// conversion asks for an archive to be written in the fleet's form.
type conversion struct {
	In, Out, Scratch string // names in the store's folder
	Base             string // digest; see Upload
	Name, Arch       string
	Largest          int64
}

type converted struct {
	Image    hostapi.Image
	Config   image.Config
	DiskFull bool
	BadBase  bool
}

// conversionJob runs in a child process, because the library reads manifests and configs of any size into memory.
func conversionJob(dir string) sandbox.Job[conversion, converted] {
	return sandbox.Job[conversion, converted]{
		Name: "palisade-parse-image", Dir: dir, Timeout: 30 * time.Minute,
		MemoryBytes: 768 << 20, // for two zstd windows of the largest size that package image accepts
		ResultBytes: 1 << 20,   // hosts read no larger config
		Do: func(c conversion, _ io.Reader) (converted, error) {
			return (&Store{dir: ".", free: freeBytes}).convertHere(context.Background(), c)
		},
	}
}

func init() { conversionJob("").ServeIfChild() } //nolint:gochecknoinits // see ServeIfChild

func (i *Store) convertInChild(ctx context.Context, c conversion) (converted, error) {
	select {
	case i.converting <- struct{}{}:
		defer func() { <-i.converting }()
	case <-ctx.Done():
		return converted{}, ctx.Err()
	}
	scratch, err := os.MkdirTemp(i.dir, temporary) // a child that is killed can't clean up
	if err != nil {
		return converted{}, errors.Join(sandbox.ErrUnavailable, err)
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	c.Scratch = filepath.Base(scratch)
	return conversionJob(i.dir).Run(ctx, c, nil)
}

func (i *Store) convertHere(ctx context.Context, c conversion) (converted, error) {
	out, err := os.OpenFile(filepath.Join(i.dir, c.Out), os.O_WRONLY, 0)
	if err != nil {
		return converted{}, err
	}
	defer out.Close()
	o := image.Options{Name: c.Name, Arch: c.Arch, Largest: c.Largest, Scratch: filepath.Join(i.dir, c.Scratch), Guard: i}
	if c.Base != "" {
		o.Base = i.file(c.Base)
	}
	stored, config, err := image.Store(ctx, filepath.Join(i.dir, c.In), i.Guarded(out), o)
	if errors.Is(err, ErrFull) {
		return converted{DiskFull: true}, nil
	}
	if errors.Is(err, image.ErrBase) {
		return converted{BadBase: true}, nil
	}
	return converted{Image: stored, Config: config}, err
}
