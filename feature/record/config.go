package record

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"

	"github.com/palisade/palisade/internal/util/files"
)

// Config is the section [record] of the config file.
type Config struct {
	// Address is host:port of the database server, or the path of its Unix socket. Empty: nothing is recorded.
	Address  string `toml:"address"`
	Database string `toml:"database"`
	User     string `toml:"user"`
	// PasswordFile holds the password in one line, and must be readable for the agent only. It is read for each new connection. Empty: no
	// password.
	PasswordFile string `toml:"password_file"`
	// TLS is "verify", "verify-ca" or "off". Empty: "verify", or "off" for a database on this machine.
	TLS    string `toml:"tls"`
	CAFile string `toml:"ca_file"` // PEM file with the authorities that verify the server; empty: those of the system

	SpoolMaxBytes int64 `toml:"spool_max_bytes"`
	Keep          Keep  `toml:"keep_days"`
}

// Keep says for how many days samples are kept. 0: for ever.
type Keep struct {
	Minutes     int `toml:"minutes"`      // traffic by minute; then by five minutes
	FiveMinutes int `toml:"five_minutes"` // then by hour
	Hours       int `toml:"hours"`        // then deleted
	Health      int `toml:"health"`       // of nodes, by minute; then deleted
}

const (
	tlsVerify = "verify"
	// tlsVerifyCA accepts every name in a certificate that an authority in CAFile has signed, because the certificate that MySQL creates for
	// itself has the name of no host.
	tlsVerifyCA = "verify-ca"
	tlsOff      = "off"
)

func defaults() *Config {
	return &Config{
		Database: "palisade", User: "palisade", SpoolMaxBytes: 256 << 20,
		Keep: Keep{Minutes: 7, FiveMinutes: 100, Hours: 1100, Health: 100},
	}
}

// Validate implements feature.Config.
func (c *Config) Validate() error {
	if c.Address == "" {
		return nil
	}
	if host, port, err := net.SplitHostPort(c.Address); !c.socket() && (err != nil || host == "" || port == "") {
		return fmt.Errorf("address: %q is neither host:port, as in \"db.example.com:3306\", nor the absolute path of a Unix socket", c.Address)
	}
	k := c.Keep
	switch {
	case c.Database == "":
		return errors.New("database: is empty; name the database that the agent writes to")
	case c.User == "":
		return errors.New("user: is empty; name the database user of the agent")
	case !slices.Contains([]string{"", tlsVerify, tlsVerifyCA, tlsOff}, c.TLS):
		return fmt.Errorf("tls: %q is neither %q, %q nor %q", c.TLS, tlsVerify, tlsVerifyCA, tlsOff)
	case c.TLS == tlsVerifyCA && c.CAFile == "":
		return fmt.Errorf("tls: %q needs ca_file; without it, every server with a public certificate would be taken for the database",
			tlsVerifyCA)
	case c.CAFile != "" && !c.verifies():
		return errors.New("ca_file: is set, but TLS is off for this address; set tls = \"verify\" or remove ca_file")
	case c.SpoolMaxBytes <= 0:
		return fmt.Errorf("spool_max_bytes: is %d, want more than 0", c.SpoolMaxBytes)
	case k.Minutes < 0 || k.FiveMinutes < 0 || k.Hours < 0 || k.Health < 0:
		return errors.New("keep_days: want no negative values")
	case longer(k.Minutes, k.FiveMinutes) || longer(k.FiveMinutes, k.Hours):
		return errors.New("keep_days: want minutes <= five_minutes <= hours")
	}
	return nil
}

// longer compares days of Keep, where 0 is for ever.
func longer(a, b int) bool { return b != 0 && (a == 0 || a > b) }

// socket reports whether Address is a Unix socket.
func (c *Config) socket() bool { return filepath.IsAbs(c.Address) }

// verifies reports whether connections use TLS.
func (c *Config) verifies() bool {
	if c.TLS != "" {
		return c.TLS != tlsOff
	}
	return !c.local()
}

// local reports whether Address is on this machine.
func (c *Config) local() bool {
	host, _, _ := net.SplitHostPort(c.Address)
	return c.socket() || host == "localhost" || net.ParseIP(host).IsLoopback()
}

// clientTLS returns the TLS settings of connections, nil for none.
func (c *Config) clientTLS() (*tls.Config, error) {
	if !c.verifies() {
		return nil, nil
	}
	host := "localhost"
	if !c.socket() {
		host, _, _ = net.SplitHostPort(c.Address)
	}
	out := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host}
	if c.CAFile == "" {
		return out, nil
	}
	var err error
	if out.RootCAs, err = files.ReadCertPool(c.CAFile); err != nil {
		return nil, fmt.Errorf("record.ca_file: %w", err)
	}
	if c.TLS == tlsVerifyCA {
		out.InsecureSkipVerify = true
		out.VerifyConnection = func(s tls.ConnectionState) error {
			between := x509.NewCertPool()
			for _, c := range s.PeerCertificates[1:] {
				between.AddCert(c)
			}
			_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: out.RootCAs, Intermediates: between})
			return err
		}
	}
	return out, nil
}
