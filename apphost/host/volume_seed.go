package host

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/internal/util/files"
)

// fetchSeed downloads the file hostapi.Merge.Seed, unless the folder of the replica has it from an earlier start.
func (s *Service) fetchSeed(ctx context.Context, b *placement.Replica) error {
	if b.Volume.Merge == nil || b.Volume.Merge.Seed.Digest == "" {
		return nil
	}
	file := placement.SeedFile(s.dir.place(b.ID), b.Volume.Merge.Seed)
	if _, err := os.Stat(file); err == nil {
		return nil
	}
	var content bytes.Buffer
	if err := s.client.Image(ctx, b.Volume.Merge.Seed, &content); err != nil {
		return fmt.Errorf("the list of the files with which the volume began: %w", err)
	}
	earlier, _ := filepath.Glob(filepath.Join(s.dir.place(b.ID), placement.SeedFiles)) // the pattern is valid
	for _, name := range earlier {
		_ = os.Remove(name) // it only takes room
	}
	return files.ReplaceBytes(file, content.Bytes())
}
