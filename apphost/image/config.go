package image

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// Config is what an image says about itself.
type Config struct {
	Arch string   `json:"arch"` // as Go names it
	Args []string `json:"args"` // entry point and arguments
	Env  []string `json:"env,omitempty"`
	Dir  string   `json:"dir,omitempty"`
	User string   `json:"user,omitempty"`
	Stop string   `json:"stop,omitempty"` // signal
	// Ports are the TCP ports that the image exposes, lowest first.
	Ports  []uint16 `json:"ports,omitempty"`
	Layers []string `json:"layers"` // digests of the layers' tar archives
	// Unpacked is how many bytes the files of all layers take on a disk, at most.
	Unpacked int64 `json:"unpacked,omitempty"`
	// Health is the image's HEALTHCHECK, nil if it has none.
	Health  *HealthCheck `json:"health,omitempty"`
	Volumes []string     `json:"volumes,omitempty"` // the paths of its VOLUME instructions
	// Entrypoint is the start of Args. It is empty if the image has no ENTRYPOINT, and nil if an earlier version has stored the image.
	Entrypoint []string `json:"entrypoint,omitzero"`
}

// HealthCheck is a command that succeeds in a healthy container. Values that are 0 have Docker's defaults.
type HealthCheck struct {
	Args        []string      `json:"args"`
	Interval    time.Duration `json:"interval,omitempty"`
	Timeout     time.Duration `json:"timeout,omitempty"`
	StartPeriod time.Duration `json:"start_period,omitempty"`
	Retries     int           `json:"retries,omitempty"`
}

// Port returns the port at which the app probably listens, 0 if the image does not say: its variable PORT, unless it only exposes others.
func (c *Config) Port() uint16 {
	var port uint16
	for _, v := range c.Env {
		if value, found := strings.CutPrefix(v, "PORT="); found {
			if n, err := strconv.ParseUint(value, 10, 16); err == nil {
				port = uint16(n)
			}
		}
	}
	if len(c.Ports) == 0 || slices.Contains(c.Ports, port) {
		return port
	}
	return c.Ports[max(0, slices.IndexFunc(c.Ports, maySpeakHTTP))]
}

// maySpeakHTTP is false for the usual ports of SSH, DNS, mail, TLS, LDAP, message brokers and databases.
func maySpeakHTTP(port uint16) bool {
	others := []uint16{110, 143, 389, 443, 465, 587, 636, 993, 995, 1025, 1110, 1883, 2022, 2222, 3306, 5432, 5672, 6379, 8443}
	return port >= 80 && !slices.Contains(others, port)
}

func configOf(img v1.Image, arch string) (Config, error) {
	f, err := img.ConfigFile()
	if err != nil {
		return Config{}, fmt.Errorf("the archive is damaged: its config can't be read: %w", err)
	}
	if f.OS != "" && f.OS != "linux" {
		return Config{}, systemError(f.OS)
	}
	if arch != "" && f.Architecture != "" && f.Architecture != arch {
		return Config{}, processorError(f.Architecture, arch)
	}
	c := Config{
		Arch: f.Architecture, Args: slices.Concat(f.Config.Entrypoint, f.Config.Cmd), Env: f.Config.Env, Dir: f.Config.WorkingDir,
		User: f.Config.User, Stop: f.Config.StopSignal, Entrypoint: append([]string{}, f.Config.Entrypoint...),
	}
	if len(c.Args) == 0 {
		return c, errors.New("the image does not say what to run: give its Dockerfile a CMD")
	}
	for port := range f.Config.ExposedPorts {
		var n uint16
		if _, err := fmt.Sscanf(port+"/tcp", "%d/tcp", &n); err == nil { // "80", "80/tcp", but not "80/udp"
			c.Ports = append(c.Ports, n)
		}
	}
	slices.Sort(c.Ports)
	c.Health, c.Volumes = healthOf(&f.Config), slices.Sorted(maps.Keys(f.Config.Volumes))
	for _, d := range f.RootFS.DiffIDs {
		c.Layers = append(c.Layers, d.String())
	}
	return c, nil
}

func healthOf(c *v1.Config) *HealthCheck {
	h := c.Healthcheck
	if h == nil || len(h.Test) < 2 {
		return nil
	}
	check := &HealthCheck{Args: h.Test[1:], Interval: h.Interval, Timeout: h.Timeout, StartPeriod: h.StartPeriod, Retries: h.Retries}
	switch h.Test[0] {
	case "CMD":
		return check
	case "CMD-SHELL":
		shell := c.Shell
		if len(shell) == 0 {
			shell = []string{"/bin/sh", "-c"}
		}
		check.Args = slices.Concat(shell, check.Args)
		return check
	}
	return nil
}
