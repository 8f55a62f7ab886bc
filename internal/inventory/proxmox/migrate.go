package proxmox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/poll"
	"github.com/palisade/palisade/internal/util/loop"
)

// driver finds VMs by the files of Proxmox VE. It uses the API only for migrations.
type driver struct {
	*poll.Driver
	*watcher
	api
}

var _ inventory.Migrator = (*driver)(nil)

const (
	// taskInterval is how often the state of a migration is read.
	taskInterval = 500 * time.Millisecond
	// silenceTime is how long the API may fail to report that state, for example while Proxmox VE is upgraded. The migration goes on.
	silenceTime = 5 * time.Minute
)

// number returns the number of a guest by its id in the fleet.
func (a *api) number(vm string) (string, error) {
	id, ours := strings.CutPrefix(vm, a.node.prefix)
	if _, err := strconv.ParseUint(id, 10, 32); !ours || err != nil {
		return "", fmt.Errorf("VM %s does not belong to Proxmox VE", vm)
	}
	return id, nil
}

// Migrate implements inventory.Migrator.
func (a *api) Migrate(ctx context.Context, vm string, to inventory.Destination) error {
	id, err := a.number(vm)
	if err != nil {
		return err
	}
	if _, err := os.Stat(a.confPath(id)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is not a VM of this node; containers can't migrate while they run", id)
	}
	self, err := os.Readlink(filepath.Join(a.node.dir, "local"))
	if err != nil {
		return err
	}
	nodes := "/api2/json/nodes/" + url.PathEscape(filepath.Base(self))
	target, _, _ := strings.Cut(to.Name, ".") // Proxmox VE knows nodes by the first part of their host names
	var task string
	form := url.Values{"target": {target}, "online": {"1"}, "with-local-disks": {"1"}}
	if err := a.call(ctx, http.MethodPost, nodes+"/qemu/"+id+"/migrate", form, &task); err != nil {
		return fmt.Errorf("Proxmox VE can't migrate VM %s to %s: %w", id, target, err) //nolint:staticcheck // a name
	}
	if err := a.awaitTask(ctx, nodes+"/tasks/"+url.PathEscape(task)); err != nil {
		return fmt.Errorf("migration of VM %s: %w", id, err)
	}
	if strings.Contains(task, ":hamigrate:") {
		return a.awaitHA(ctx, id)
	}
	return nil
}

func (a *api) confPath(id string) string { return filepath.Join(a.node.dir, "local", qemu, id+".conf") }

// awaitTask waits for the end of the task at a path of the API. If the task has failed, the error has the reason from its log.
func (a *api) awaitTask(ctx context.Context, task string) error {
	for answered := time.Now(); loop.Sleep(ctx, taskInterval); {
		var state struct {
			Status string `json:"status"`
			Exit   string `json:"exitstatus"`
		}
		err := a.call(ctx, http.MethodGet, task+"/status", nil, &state)
		if err == nil {
			answered = time.Now()
		}
		switch {
		case err != nil && time.Since(answered) > silenceTime:
			return fmt.Errorf("Proxmox VE does not report how it has ended: %w", err) //nolint:staticcheck // a name
		case err != nil || state.Status != "stopped":
		case state.Exit == "OK", strings.HasPrefix(state.Exit, "WARNINGS"):
			return nil
		default:
			return errors.New(state.Exit + a.reason(ctx, task))
		}
	}
	return ctx.Err()
}

// logTime matches the time with which the lines of a migration's log begin.
var logTime = regexp.MustCompile(`^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d `)

// reason returns the lines of a task's log that say why it has failed, with ": " before them, or "". These are its first errors: later
// ones follow from them. A log without errors ends with the reason.
func (a *api) reason(ctx context.Context, task string) string {
	const maxLines, shown, maxLength = 10_000, 2, 400
	var lines []struct {
		Text string `json:"t"`
	}
	if err := a.call(ctx, http.MethodGet, fmt.Sprintf("%s/log?limit=%d", task, maxLines), nil, &lines); err != nil {
		return ""
	}
	var failures []string
	last := ""
	for _, l := range lines {
		text := strings.TrimSpace(logTime.ReplaceAllString(l.Text, ""))
		if failure, found := strings.CutPrefix(text, "ERROR: "); found {
			failures = append(failures, failure)
		} else if text != "" && !strings.HasPrefix(text, "TASK ") {
			last = text
		}
	}
	if text := cmp.Or(strings.Join(failures[:min(len(failures), shown)], "; "), last); text != "" {
		return fmt.Sprintf(": %.*s", maxLength, text)
	}
	return ""
}

// haTime is how long the HA manager gets to begin a migration. Its two daemons look for work every 10 s each.
const haTime = time.Minute

// awaitHA waits for a migration that the HA manager carries out. The API's task only queues it, and the token may not read the manager's
// tasks. So the VM's config file is watched: it is locked during the migration, and belongs to the new node afterwards.
func (a *api) awaitHA(ctx context.Context, id string) error {
	for asked, begun := time.Now(), false; ; {
		text, err := inventory.ReadFile(a.confPath(id), maxConf)
		c, _ := parse(text, qemu, id)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case c.lock == "migrate":
			begun = true
		case begun:
			return fmt.Errorf("the HA manager's migration of VM %s has failed; its task in Proxmox VE has the reason", id)
		case time.Since(asked) > haTime:
			return fmt.Errorf("the HA manager has not migrated VM %s within %v, and still may; see ha-manager status and its rules", id, haTime)
		}
		if !loop.Sleep(ctx, taskInterval) {
			return ctx.Err()
		}
	}
}

// memoryLine is the setting of a VM's memory in MiB. The settings of snapshots come later in the file.
var memoryLine = regexp.MustCompile(`(?m)^memory:\s*(?:current=)?(\d+)`)

// defaultMemory is the memory of a VM whose config has no setting, in MiB.
const defaultMemory = 512

// Memory implements inventory.Migrator.
func (a *api) Memory(_ context.Context, vm string) (uint64, error) {
	id, err := a.number(vm)
	if err != nil {
		return 0, err
	}
	conf, err := os.ReadFile(a.confPath(id))
	if err != nil {
		return 0, err
	}
	mib := uint64(defaultMemory)
	if match := memoryLine.FindSubmatch(conf); match != nil {
		mib, err = strconv.ParseUint(string(match[1]), 10, 32)
	}
	return mib << 20, err
}
