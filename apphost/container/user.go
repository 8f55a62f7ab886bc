package container

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/opencontainers/runtime-spec/specs-go"
)

// setUser gives a process a user of the container with this root folder, and that user's capabilities.
func setUser(p *specs.Process, root, name string) error {
	files, err := os.OpenRoot(root)
	if err != nil {
		return err
	}
	defer func() { _ = files.Close() }()
	if p.User, err = user(files, name); err != nil {
		return err
	}
	p.Capabilities = &specs.LinuxCapabilities{Bounding: capabilities}
	if p.User.UID == 0 {
		p.Capabilities.Effective, p.Capabilities.Permitted = capabilities, capabilities
	}
	return nil
}

// user finds the user that an image names, as "name", "id", "name:group" or "id:group", in the image's /etc/passwd and /etc/group.
func user(root *os.Root, name string) (specs.User, error) {
	login, group, withGroup := strings.Cut(name, ":")
	if login == "" {
		login = "0"
	}
	u := specs.User{}
	entry := find(root, "etc/passwd", login)
	switch id, err := strconv.ParseUint(login, 10, 16); {
	case entry != nil:
		u.UID, u.GID = number32(entry, 2), number32(entry, 3)
	case err == nil:
		u.UID = uint32(id)
	default:
		return u, fmt.Errorf("the user %q is not in the image's /etc/passwd", login)
	}
	if withGroup {
		entry := find(root, "etc/group", group)
		switch id, err := strconv.ParseUint(group, 10, 16); {
		case entry != nil:
			u.GID = number32(entry, 2)
		case err == nil:
			u.GID = uint32(id)
		default:
			return u, fmt.Errorf("the group %q is not in the image's /etc/group", group)
		}
		return u, nil
	}
	if entry != nil {
		for _, line := range lines(root, "etc/group") {
			if f := strings.Split(line, ":"); len(f) == 4 && strings.Contains(","+f[3]+",", ","+entry[0]+",") {
				u.AdditionalGids = append(u.AdditionalGids, number32(f, 2))
			}
		}
	}
	return u, nil
}

// find returns the fields of the entry with a name or an id, or nil.
func find(root *os.Root, file, name string) []string {
	for _, line := range lines(root, file) {
		if f := strings.Split(line, ":"); len(f) >= 4 && (f[0] == name || f[2] == name) {
			return f
		}
	}
	return nil
}

func lines(root *os.Root, file string) []string {
	f, err := root.OpenFile(file, os.O_RDONLY|syscall.O_NONBLOCK, 0) // the app may have replaced it by a pipe
	if err != nil {
		return nil // images without users are normal
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	b, _ := io.ReadAll(io.LimitReader(f, 1<<20))
	return strings.Split(strings.TrimSpace(string(b)), "\n")
}

func number32(fields []string, i int) uint32 {
	n, _ := strconv.ParseUint(fields[i], 10, 16) // ids above 65535 do not exist in the container
	return uint32(n)
}
