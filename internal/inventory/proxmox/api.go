package proxmox

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// api is the API of Proxmox VE on this node.
type api struct {
	node      node
	url       string
	tokenFile string
}

const (
	requestTimeout = 30 * time.Second
	maxAnswer      = 4 << 20 // bytes
)

// call sends a request and decodes the field data of the answer.
func (a *api) call(ctx context.Context, method, path string, form url.Values, data any) error {
	if a.tokenFile == "" {
		return errors.New("inventory.proxmox.token_file is missing in the config")
	}
	token, err := os.ReadFile(a.tokenFile)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, a.url+path, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "PVEAPIToken="+strings.TrimSpace(string(token)))
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	secure := &tls.Config{
		MinVersion: tls.VersionTLS12, InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error { return a.verify(s.PeerCertificates, req.URL.Hostname()) },
	}
	client := http.Client{Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}}
	res, err := client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err != nil {
		return err
	}
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s", res.Status, strings.TrimSpace(string(body[:min(len(body), 200)])))
	}
	return json.Unmarshal(body, &struct {
		Data any `json:"data"`
	}{data})
}

// verify accepts this node's own certificate, as found in its files, regardless of the names in it: a node serves its public certificate on
// 127.0.0.1, too. Any other certificate must be valid for the host, and signed by the cluster's CA or one that the system trusts.
func (a *api) verify(chain []*x509.Certificate, host string) error {
	for _, name := range []string{"pveproxy-ssl.pem", "pve-ssl.pem"} {
		text, _ := os.ReadFile(filepath.Join(a.node.dir, "local", name))
		if own, _ := pem.Decode(text); own != nil && bytes.Equal(own.Bytes, chain[0].Raw) {
			return nil
		}
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if own, err := os.ReadFile(filepath.Join(a.node.dir, "pve-root-ca.pem")); err == nil {
		roots.AppendCertsFromPEM(own)
	}
	options := x509.VerifyOptions{DNSName: host, Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	if _, err := chain[0].Verify(options); err != nil {
		return fmt.Errorf("%w; set inventory.proxmox.api to a name in the certificate, as in https://pve1.example.com:8006", err)
	}
	return nil
}
