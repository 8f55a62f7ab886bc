package hook

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/palisade/palisade/internal/linux/datadir"
	"github.com/palisade/palisade/internal/util/configtype"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/wan"
)

// Defaults and limits that the agent and the hook must agree on without asking each other.
const (
	DefaultConfig  = "/etc/palisade/palisade.toml"
	DefaultDataDir = "/var/lib/palisade"
	DefaultSocket  = "/run/palisade/palisade.sock"
	DefaultTimeout = wan.ArrivalTimeout * 10 / 8 // the agent uses eight tenths of it
	MinTimeout     = 50 * time.Millisecond
	MaxTimeout     = time.Minute
	// maxConfigBytes limits the size of the agent's config file.
	maxConfigBytes = 1 << 20
)

// Config is the part of the agent's configuration that the hook needs.
type Config struct {
	Socket  string
	Timeout time.Duration
	// Strict is hook_strict: whether to refuse a guest when the agent gives no answer. If it is nil, that depends on Enforces.
	Strict *bool
	// DataDir is empty unless the agent is set up to block libvirt's guests.
	DataDir   string
	watchOnly bool
}

// Enforces reports whether this node is certainly a member of a fleet, and blocks libvirt's guests.
func (c Config) Enforces() bool {
	return c.DataDir != "" && !c.watchOnly && datadir.Enforces(c.DataDir)
}

// LoadConfig reads only the keys that the hook needs, so that a mistake elsewhere in the file does not stop migrations. If the file can't
// be read at all, it returns a strict Config with the error, because the file may have set hook_strict.
func LoadConfig(path string) (Config, error) {
	var file struct {
		DataDir string `toml:"data_dir"`
		Node    struct {
			WatchOnly bool `toml:"watch_only"`
		} `toml:"node"`
		API struct {
			Socket string `toml:"socket"`
		} `toml:"api"`
		Inventory struct {
			Driver  any `toml:"driver"` // a name, or a list of names
			Libvirt struct {
				Timeout configtype.Duration `toml:"hook_timeout"`
				Strict  *bool               `toml:"hook_strict"`
			} `toml:"libvirt"`
		} `toml:"inventory"`
	}
	cfg := Config{Socket: DefaultSocket, Timeout: DefaultTimeout}
	b, err := ReadConfig(path)
	if errors.Is(err, fs.ErrNotExist) {
		return cfg, nil
	}
	if err == nil {
		err = toml.Unmarshal(b, &file)
	}
	if err != nil {
		cfg.Strict = new(true)
		return cfg, fmt.Errorf("%s: %w", path, err)
	}
	cfg.Socket = cmp.Or(file.API.Socket, DefaultSocket)
	if d := file.Inventory.Libvirt.Timeout.Duration; d >= MinTimeout && d <= MaxTimeout {
		cfg.Timeout = d
	}
	cfg.Strict, cfg.watchOnly = file.Inventory.Libvirt.Strict, file.Node.WatchOnly
	drivers, isList := file.Inventory.Driver.([]any)
	if !isList {
		drivers = []any{file.Inventory.Driver}
	}
	if slices.ContainsFunc(drivers, func(name any) bool { return name == "libvirt" }) {
		cfg.DataDir = cmp.Or(file.DataDir, DefaultDataDir)
	}
	return cfg, nil
}

// ErrTooLarge is the error for a file that is too large to be a config file.
var ErrTooLarge = errors.New("larger")

// ReadConfig reads the agent's config file. If the file is larger than 1 MiB, the error is ErrTooLarge. If it is in another encoding than
// UTF-8 or UTF-16, its bytes are returned with the error.
func ReadConfig(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxConfigBytes+1))
	if err == nil && len(b) > maxConfigBytes {
		err = fmt.Errorf("%w than %d bytes", ErrTooLarge, maxConfigBytes)
	}
	if err != nil {
		return nil, err
	}
	plain, err := text.Bytes(b)
	if err != nil {
		return b, err
	}
	return plain, nil
}
