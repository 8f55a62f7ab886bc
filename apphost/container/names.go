package container

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
)

// hostsFile returns the text of the container's /etc/hosts.
func hostsFile(o Options) string {
	own := "127.0.1.1"
	if o.Address.IsValid() { // Next.js, for one, listens at the address of $HOSTNAME
		own = o.Address.String()
	}
	text := []byte("127.0.0.1 localhost\n::1 localhost ip6-localhost\n" + own + " " + o.ID + "\n")
	for _, name := range slices.Sorted(maps.Keys(o.Names)) {
		text = fmt.Appendf(text, "%s %s\n", o.Names[name], name)
	}
	return string(text)
}

// SetNames replaces Options.Names while the app runs. It is not safe for concurrent use.
func (c *Container) SetNames(names map[string]netip.Addr) error {
	if maps.Equal(names, c.o.Names) {
		return nil
	}
	c.o.Names = names
	// The file is mounted into the container, so it can't be replaced. It is not emptied first, because the app may read it at any time.
	f, err := os.OpenFile(filepath.Join(c.o.Dir, "hosts"), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	n, err := f.WriteString(hostsFile(c.o))
	return errors.Join(err, f.Truncate(int64(n)), f.Close())
}
