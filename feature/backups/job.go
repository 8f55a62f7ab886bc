package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/state/overview"
	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/internal/util/supervise"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	// reservedBytes is the space that backups leave free, because the raft log may be on the same disk. A small file system keeps a tenth of
	// its size instead.
	reservedBytes = 2 << 30
	// syncBytes is how much is written between two syncs. One large sync would delay those of the raft log.
	syncBytes = 4 << 20
)

// job writes one backup. Each of its file operations may block for ever.
type job struct {
	node     *feature.Node
	plan     *plan
	space    func(folder string) (free, total uint64, err error)
	progress func()
	copies   *volumeCopies
}

// run writes a backup and then deletes the oldest ones. If only the deletion fails, or only the admins' keys open the backup, it returns
// both a result and an error.
func (j *job) run(ctx context.Context) (*result, error) {
	p, at := j.plan, j.node.Now().UTC().Truncate(time.Second)
	own := series{folder: p.Folder, fleet: p.fleet, node: j.node.ID, epoch: p.epoch}
	if err := checkNotPrivateTmp(p.Folder); err != nil {
		return nil, err
	}
	to, err := j.adminRecipients()
	if err != nil {
		return nil, err
	}
	home := homeOf(j.node)
	to, noOwnKey := home.AddRecipient(to, p.fleet, p.keyRotation)
	noOwnKey = cmp.Or(noOwnKey, home.MarkUsed(p.fleet, at))
	if noOwnKey != nil && len(p.Recipients) == 0 {
		return nil, fmt.Errorf("this node's key for backups can't be used: %w", noOwnKey)
	}
	if p.Folder == home.Folder {
		_ = os.MkdirAll(filepath.Dir(p.Folder), 0o755) // not every system has /var/backups; the next call reports a failure
	}
	// Other missing parents are not created, because they suggest a share that is not mounted.
	if err := os.Mkdir(p.Folder, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	j.copies = j.storeCopies(ctx, own, to)
	temporary := own.temporaryPath()
	_ = os.Remove(temporary) // a crash may have left it; if it can't be removed, the next call fails
	file, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(temporary) }() // the file is gone after a success
	out := &guardedFile{job: j, file: file}
	content, err := j.encrypt(ctx, out, to)
	if err := cmp.Or(out.err, err, file.Sync(), file.Close(), ctx.Err()); err != nil {
		return nil, err
	}
	made := &result{NodeBackup: overview.NodeBackup{Node: j.node.ID, At: at, Bytes: out.written}, Destination: p.destination()}
	made.LacksCopies = j.copies.lacking()
	if content.Files != nil {
		made.Missing = text.FirstFew(content.Files.Missing, 3, "; ")
	}
	newest := backupFile{at: at, index: content.Index, partial: made.Missing != ""}
	made.File = own.path(newest)
	if err := j.copies.list(made.File, content); err != nil {
		return nil, err
	}
	if err := cmp.Or(os.Rename(temporary, made.File), files.SyncDir(p.Folder)); err != nil {
		return nil, err
	}
	if err := cmp.Or(own.rotate(newest, *p.Keep, j.maxBytes()), j.copies.prune(j.copies.limit)); err != nil {
		return made, fmt.Errorf("the new backup was written, but old ones can't be deleted: %w", err)
	}
	if noOwnKey != nil {
		return made, fmt.Errorf("the new backup was written, but not for this node's own key: %w", noOwnKey)
	}
	return made, nil
}

func (j *job) adminRecipients() (backup.Recipients, error) {
	if len(j.plan.Recipients) == 0 {
		return backup.Recipients{}, nil
	}
	return backup.ParseRecipients(j.plan.Recipients)
}

// maxBytes returns how much this node's backups may take in the folder.
func (j *job) maxBytes() int64 {
	_, total, err := j.space(j.plan.Folder)
	if j.plan.MaxPercent == 0 || err != nil || total == 0 { // an unknown size must not delete backups
		return math.MaxInt64
	}
	return int64(total/100) * int64(j.plan.MaxPercent)
}

// encrypt writes the backup, and checks its content on the way, as "palisade backup" does.
func (j *job) encrypt(ctx context.Context, out io.Writer, to backup.Recipients) (*backup.Content, error) {
	courier, err := backup.NewCourier()
	if err != nil {
		return nil, err
	}
	write, err := j.copies.backup([]string{courier.Recipient()})
	if err != nil {
		return nil, err
	}
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { r.CloseWithError(ctx.Err()) }) // ends the goroutine below, even if this one hangs
	go func() {
		defer supervise.Recover(ctx)
		w.CloseWithError(write(w))
	}()
	return backup.Pass(out, to, r, courier)
}

// guardedFile stops writing before the disk is full. The size of a backup is not known in advance.
type guardedFile struct {
	job             *job
	file            *os.File
	written, synced int64
	err             error // the first error, which backup.Pass would report as damaged input
}

func (g *guardedFile) Write(b []byte) (n int, _ error) {
	if g.err == nil && (g.written == 0 || g.written-g.synced >= syncBytes) {
		g.synced = g.written
		g.err = cmp.Or(g.file.Sync(), g.job.checkSpace())
	}
	if g.err == nil {
		n, g.err = g.file.Write(b)
		g.written += int64(n)
		g.job.progress()
	}
	return n, g.err
}

func (j *job) checkSpace() error {
	free, total, err := j.space(j.plan.Folder)
	if err != nil {
		return fmt.Errorf("read the free space of %s: %w", j.plan.Folder, err)
	}
	reserved := min(reservedBytes, total/10)
	if total > 0 && free < reserved+syncBytes { // some FUSE file systems report no size
		return fmt.Errorf("%s is too full: a backup must leave %s free", j.plan.Folder, text.Size(reserved, text.Binary))
	}
	return nil
}

func diskSpace(folder string) (free, total uint64, err error) {
	var s unix.Statfs_t
	err = unix.Statfs(folder, &s)
	block := uint64(cmp.Or(s.Frsize, s.Bsize))
	return s.Bavail * block, s.Blocks * block, err
}

// explain returns the text of an error, with the usual remedy for those that the systemd unit causes.
func explain(err error) string {
	message := text.OneLine(err.Error(), ' ')
	switch {
	case errors.Is(err, unix.EROFS):
		return message + "; use a folder below /var/backups, or add this one to ReadWritePaths of palisade.service"
	case errors.Is(err, fs.ErrPermission), errors.Is(err, fs.ErrNotExist):
		return message + "; the folder must exist, and the user palisade must be able to write to it"
	}
	return message
}
