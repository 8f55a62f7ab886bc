package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/util/text"
)

// capacity returns this machine's cores and memory, and its free disk.
func capacity(d dir) (hostapi.Offer, error) {
	var memory unix.Sysinfo_t
	var disk unix.Statfs_t
	err := errors.Join(unix.Sysinfo(&memory), unix.Statfs(string(d), &disk))
	return hostapi.Offer{
		CPU: float64(runtime.NumCPU()), Memory: int64(memory.Totalram) * int64(memory.Unit),
		Disk: int64(disk.Bavail) * disk.Bsize,
	}, err
}

// checkOffer refuses an offer that exceeds the machine.
func checkOffer(o, machine hostapi.Offer) error {
	for _, v := range []struct {
		name            string
		want, available float64
	}{{"--cpu", o.CPU, machine.CPU}, {"--memory", float64(o.Memory), float64(machine.Memory)},
		{"--disk", float64(o.Disk), float64(machine.Disk)}} {
		if v.want < 0 || v.want > v.available {
			return fmt.Errorf("%s: this machine has %s", v.name, describe(v.name, v.available))
		}
	}
	return nil
}

// offer fills in what the owner did not say: half of the machine's cores and memory, and half of the free disk.
func offer(d dir, o hostapi.Offer) (hostapi.Offer, error) {
	machine, err := capacity(d)
	if err != nil {
		return o, err
	}
	if err := checkOffer(o, machine); err != nil {
		return o, err
	}
	if o.CPU == 0 {
		o.CPU = machine.CPU / 2
	}
	if o.Memory == 0 {
		o.Memory = machine.Memory / 2
	}
	if o.Disk == 0 {
		o.Disk = machine.Disk / 2
	}
	return o, nil
}

func describe(flag string, n float64) string {
	if flag == "--cpu" {
		return strconv.FormatFloat(n, 'f', -1, 64) + " cores"
	}
	return Size(int64(n)).String()
}

// Size is a number of bytes. People write it as 512MiB or 2GiB.
type Size int64

func (s Size) String() string { return text.Size(s, text.Binary) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Size) UnmarshalText(text []byte) error {
	number := strings.TrimRight(string(text), "KMGTiBkmgtb ")
	factor, ok := map[string]float64{
		"K": 1 << 10, "M": 1 << 20, "G": 1 << 30, "T": 1 << 40,
	}[strings.ToUpper(strings.TrimSpace(string(text[len(number):])) + " ")[:1]]
	n, err := strconv.ParseFloat(number, 64)
	if err == nil && n == 0 {
		*s = 0
		return nil
	}
	if err != nil || !ok || math.IsNaN(n) || n < 0 || n*factor > 1<<60 {
		return errors.New("a size is written as 512MiB or 2GiB")
	}
	*s = Size(n * factor)
	return nil
}

func kernel() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return ""
	}
	return string(bytes.TrimRight(u.Release[:], "\x00"))
}

// tryFront checks what a front needs.
func tryFront() error {
	if _, err := exec.LookPath("nft"); err != nil {
		return errors.New("an entry host needs the program nft: install the package nftables")
	}
	return tryTunnel()
}

func tryTunnel() error {
	f, err := os.OpenFile("/dev/net/tun", os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("tunnels need /dev/net/tun: load the kernel module tun; in an LXC or OpenVZ container, its host must allow it (%w)",
			err)
	}
	return f.Close()
}

// tryBack tests whether containers work here: it runs this program in a small container with all limits.
func tryBack(ctx context.Context, d dir) (err error) {
	if err := errors.Join(container.CheckCopyTool(), tryTunnel()); err != nil {
		return err
	}
	const id = "palisade-test"
	folder := d.file("test")
	defer func() {
		err = errors.Join(err, container.Remove(context.WithoutCancel(ctx), id, folder+"/box"), os.RemoveAll(folder))
	}()
	if err := os.MkdirAll(folder+"/image/bin", 0o755); err != nil {
		return err
	}
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		return err
	}
	if err := os.WriteFile(folder+"/image/bin/test", program, 0o755); err != nil {
		return err
	}
	var output strings.Builder
	c, err := container.Create(ctx, container.Options{
		ID: id, Dir: folder + "/box", Image: folder + "/image", DNS: "127.0.0.1", Output: func(s string) { output.WriteString(s) },
		Program: container.Program{Args: []string{"/bin/test", "version"}},
		Limits:  hostapi.Limits{CPU: 1, Memory: 256 << 20, Disk: 16 << 20, Processes: 64, Files: 256},
	})
	if err != nil {
		return fmt.Errorf("a test container could not be made: %w", err)
	}
	defer func() { err = errors.Join(err, c.Delete()) }() //nolint:contextcheck // it is deleted although ctx may have ended
	if err := c.Start(ctx); err != nil {
		return fmt.Errorf("a test container did not start: %w", err)
	}
	select {
	case <-c.Done():
	case <-ctx.Done():
		return fmt.Errorf("a test container did not end: %w", ctx.Err())
	}
	if !strings.HasPrefix(output.String(), "palisade ") {
		return fmt.Errorf("a test container did not work: %w", c.Err())
	}
	return nil
}
