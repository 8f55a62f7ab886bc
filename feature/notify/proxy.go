package notify

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/palisade/palisade/internal/util/files"
)

// checkProxy checks the config keys of the proxy. Its errors do not repeat the URL, which may have a password.
func (c *Config) checkProxy() error {
	if c.Proxy == "" && c.ProxyPasswordFile == "" {
		return nil
	}
	u, err := url.Parse(c.Proxy)
	if err != nil {
		u = &url.URL{}
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	_, hasPassword := u.User.Password()
	switch {
	case err != nil || port == 0 || u.Scheme != "http" || u.Hostname() == "" || strings.Trim(u.RequestURI(), "/") != "":
		return errors.New("proxy: want http://HOST:PORT or http://USER@HOST:PORT")
	case hasPassword || (u.User == nil) != (c.ProxyPasswordFile == ""):
		return errors.New("proxy: for a login, want http://USER@HOST:PORT, and the password in proxy_password_file")
	case u.User != nil && !filepath.IsAbs(c.ProxyPasswordFile):
		return fmt.Errorf("proxy_password_file: %q is not an absolute path", c.ProxyPasswordFile)
	}
	return nil
}

// tunnel returns the value for outbound.Network.Tunnel. It reads the password for each connection, so a new one needs no restart.
func (c *Config) tunnel() func() (*url.URL, error) {
	if c.Proxy == "" {
		return nil
	}
	return func() (*url.URL, error) {
		u, err := url.Parse(c.Proxy)
		if err != nil || u.User == nil {
			return u, err
		}
		password, err := files.ReadSecret(c.ProxyPasswordFile)
		if err != nil {
			return nil, fmt.Errorf("notify.proxy_password_file: %w", err)
		}
		u.User = url.UserPassword(u.User.Username(), password)
		return u, nil
	}
}
