package health

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/linux/cores"
)

// reading has the values from one look at the kernel's files. Those that could not be read are empty, and listed in unknown.
type reading struct {
	at        time.Time
	cores     []cores.Time
	backlogs  []cores.Backlog
	nics      map[string]nicCounters
	disks     []disk
	memory    *Memory
	pressure  Pressure
	conntrack *Conntrack
	unknown   []Unknown
}

// nicCounters has the counters of a NIC since it was set up.
type nicCounters struct{ packets, dropped, errors uint64 }

// nicsEvery is the number of readings after which the NICs are listed again. Listing takes long on a node with many VMs.
const nicsEvery = 12

// reader reads the kernel's files. It is not safe for concurrent use.
type reader struct {
	proc, sys string // where procfs and sysfs are mounted
	disks     []*fileSystem
	nics      []string
	readings  int
}

// newReader returns a reader that watches the file systems of the data directory and of the other paths. If disks is nil, it watches the
// usual places of VMs' disks instead.
func newReader(dataDir string, disks []string) *reader {
	r := &reader{proc: "/proc", sys: "/sys", disks: []*fileSystem{{path: dataDir}}}
	for _, p := range disks {
		r.disks = append(r.disks, &fileSystem{path: p})
	}
	if disks == nil {
		for _, p := range diskPaths() {
			r.disks = append(r.disks, &fileSystem{path: p, usual: true})
		}
	}
	return r
}

// Read measures everything once. It waits only 50 ms for a file system that does not answer.
func (r *reader) Read() *reading {
	out := &reading{at: time.Now()}
	note := func(what string, err error) {
		if err != nil {
			out.unknown = append(out.unknown, Unknown{what, reason(err)})
		}
	}
	var err error
	out.cores, err = parse(r.proc+"/stat", cores.ParseStat)
	note("cpu", err)
	out.memory, err = parse(r.proc+"/meminfo", parseMeminfo)
	note("memory", err)
	out.pressure.CPU, err = parse(r.proc+"/pressure/cpu", parsePressure)
	note("cpu pressure", err)
	out.pressure.Memory, err = parse(r.proc+"/pressure/memory", parsePressure)
	note("memory pressure", err)
	out.pressure.IO, err = parse(r.proc+"/pressure/io", parsePressure)
	note("io pressure", err)
	out.backlogs, err = parse(r.proc+"/net/softnet_stat", cores.ParseSoftnet)
	note("backlog", err)
	out.conntrack, err = r.conntrack()
	note("conntrack", err)
	out.nics, err = r.readNICs()
	note("NICs", err)
	for _, f := range r.disks {
		d, err := f.Look(r.sys)
		if f.usual && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if note(f.path, err); err == nil {
			out.disks = append(out.disks, d)
		}
	}
	r.readings++
	return out
}

func (r *reader) conntrack() (*Conntrack, error) {
	dir := r.proc + "/sys/net/netfilter/nf_conntrack_"
	entries, err := parse(dir+"count", parseNumber)
	if err != nil {
		return nil, err
	}
	limit, err := parse(dir+"max", parseNumber)
	if err != nil {
		return nil, err
	}
	return &Conntrack{Entries: entries, Max: limit}, nil
}

// readNICs reads the counters of all physical NICs.
func (r *reader) readNICs() (map[string]nicCounters, error) {
	dir := r.sys + "/class/net"
	if r.readings%nicsEvery == 0 {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		r.nics = nil
		for _, e := range entries {
			if feature.IsPhysicalNIC(filepath.Join(dir, e.Name())) {
				r.nics = append(r.nics, e.Name())
			}
		}
	}
	out := map[string]nicCounters{}
	for _, name := range r.nics {
		c, err := readNIC(filepath.Join(dir, name, "statistics"))
		if errors.Is(err, fs.ErrNotExist) {
			continue // the NIC was removed or renamed
		}
		if err != nil {
			return nil, err
		}
		out[name] = c
	}
	return out, nil
}

func readNIC(dir string) (c nicCounters, err error) {
	for _, f := range []struct {
		name string
		into *uint64
	}{
		{"rx_packets", &c.packets}, {"tx_packets", &c.packets}, {"rx_errors", &c.errors}, {"tx_errors", &c.errors},
		{"rx_dropped", &c.dropped}, {"tx_dropped", &c.dropped}, {"rx_missed_errors", &c.dropped},
	} {
		n, err := parse(filepath.Join(dir, f.name), parseNumber)
		if err != nil {
			return nicCounters{}, err
		}
		*f.into += n
	}
	return c, nil
}

// parse reads a file and decodes it with the function as.
func parse[T any](path string, as func([]byte) (T, error)) (T, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		var none T
		return none, err
	}
	out, err := as(b)
	if err != nil {
		return out, fmt.Errorf("%s: %w", path, err)
	}
	return out, nil
}

// reason shortens an error for people who read tables.
func reason(err error) string {
	if errors.Is(err, fs.ErrNotExist) {
		var at *fs.PathError
		if errors.As(err, &at) {
			return "there is no " + at.Path
		}
	}
	return strings.TrimPrefix(err.Error(), "open ")
}
