package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/registry"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// progressEvery is the time between two lines about an upload.
const progressEvery = 3 * time.Second

// upload has the fleet check the request for an app, then sends the image, and adds it to the request.
func (c *runCmd) upload(ctx context.Context, t console.Terminal, app runTarget, body *apitypes.AppRequest) error {
	var needs apitypes.ImageRequirements
	if err := t.Send(ctx, http.MethodPost, appPath(app.name)+"/check", body, &needs); err != nil {
		return err
	}
	stored, source, err := c.sendImage(ctx, t, app.image, needs)
	if problem, refused := errors.AsType[*wire.Problem](err); refused && problem.Code == wire.CodeNotFound && needs.Base != "" {
		t.Note("The node can't read the app's present image, so all layers are sent.\n")
		needs.Base, needs.BaseLayers = "", nil
		stored, source, err = c.sendImage(ctx, t, app.image, needs)
	}
	if err != nil {
		return err
	}
	body.Image, body.ImageSource = stored.Digest, source
	return nil
}

// sendImage uploads an image without the layers of needs.Base. It also returns the value for AppRequest.ImageSource.
func (c *runCmd) sendImage(
	ctx context.Context, t console.Terminal, image *imageSource, needs apitypes.ImageRequirements,
) (stored apitypes.StoredImage, source string, err error) {
	ctx, cancel := context.WithCancel(ctx) // ends the pull if the upload fails
	defer cancel()
	var archive *archiveStream
	if image.file != "" {
		archive, err = openArchive(ctx, image.file, needs.BaseLayers)
	} else {
		archive, err = pullArchive(ctx, t, image.reference, needs)
	}
	if err != nil {
		return stored, "", err
	}
	defer archive.content.Close()
	if archive.size > needs.MaxImageBytes {
		return stored, "", fmt.Errorf("the image has %s, and the fleet takes at most %s", text.Size(archive.size, text.Binary),
			text.Size(needs.MaxImageBytes, text.Binary))
	}
	query := url.Values{"name": {c.Tag}}
	if archive.partial {
		query.Set("base", needs.Base)
	}
	stored, err = archive.send(ctx, t, query)
	return stored, archive.source, err
}

// archiveStream is the archive of an image on its way to the fleet. It needs no temporary file.
type archiveStream struct {
	content io.ReadCloser
	size    int64  // 0 if it is unknown
	source  string // see AppRequest.ImageSource; "" for a file
	partial bool   // it lacks layers that the app's present image has

	read atomic.Int64          // bytes
	end  atomic.Pointer[error] // io.EOF, or why content could not be read
}

func openArchive(ctx context.Context, name string, knownLayers []string) (*archiveStream, error) {
	if known := findLayers(ctx, name, knownLayers); len(known) > 0 {
		return &archiveStream{content: piped(func(w io.Writer) error { return writeWithout(w, name, known) }), partial: true}, nil
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	archive := &archiveStream{content: f}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		archive.size = info.Size()
	}
	return archive, nil
}

func pullArchive(ctx context.Context, t console.Terminal, r registry.Reference, needs apitypes.ImageRequirements) (*archiveStream, error) {
	image, err := r.Resolve(ctx, needs.Arch, needs.BaseLayers)
	if err != nil {
		return nil, err
	}
	if needs.Port && !image.HasPort {
		return nil, errors.New("the image does not say at which port the app listens; give --port, or --worker if it has no visitors")
	}
	t.Note("Pulling %s for linux/%s (%s).\n", image.Source, needs.Arch, text.Size(image.Size, text.Binary))
	return &archiveStream{content: piped(image.WriteArchive), size: image.Size, source: image.Source, partial: image.Partial}, nil
}

func (a *archiveStream) Read(p []byte) (int, error) {
	n, err := a.content.Read(p)
	a.read.Add(int64(n))
	if err != nil {
		a.end.Store(&err)
	}
	return n, err
}

// send uploads the archive, and shows the progress.
func (a *archiveStream) send(ctx context.Context, t console.Terminal, query url.Values) (stored apitypes.StoredImage, _ error) {
	body := piped(a.writeCompressed)
	defer body.Close()
	done := make(chan error)
	go func() { done <- t.Upload(ctx, "/v1/app-images?"+query.Encode(), body, &stored) }()
	for shown := ""; ; {
		select {
		case err := <-done:
			if end := a.end.Load(); end != nil && !errors.Is(*end, io.EOF) { // the fleet is not to blame
				return stored, *end
			}
			return stored, err
		case <-time.After(progressEvery):
			if line := a.progress(); line != shown {
				shown = line
				t.Note("%s\n", line)
			}
		}
	}
}

func (a *archiveStream) progress() string {
	sent := text.Size(a.read.Load(), text.Binary)
	switch {
	case a.end.Load() != nil:
		return "The fleet is checking the image."
	case a.size == 0:
		return "Uploaded " + sent + "."
	}
	return "Uploaded " + sent + " of " + text.Size(a.size, text.Binary) + "."
}

// writeCompressed copies the archive, and compresses a plain file. The layers from a registry are compressed already.
func (a *archiveStream) writeCompressed(w io.Writer) error {
	r := bufio.NewReaderSize(a, 256<<10)
	start, err := r.Peek(tarMagicAt + len(tarMagic))
	if err != nil || a.source != "" || string(start[tarMagicAt:]) != tarMagic {
		_, err := io.Copy(w, r)
		return err
	}
	z, err := zstd.NewWriter(w)
	if err != nil {
		return err
	}
	_, err = io.Copy(z, r)
	return errors.Join(err, z.Close())
}

// piped returns a reader of what write writes. Closing the reader makes further writes fail.
func piped(write func(io.Writer) error) io.ReadCloser {
	r, w := io.Pipe()
	go func() { _ = w.CloseWithError(write(w)) }()
	return r
}
