// Package dnsupdate sends dynamic updates (RFC 2136) to a name server, signed with TSIG (RFC 8945).
package dnsupdate

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/palisade/palisade/internal/util/text"
)

// Key is a TSIG key. Name and Algorithm end with a dot, and Secret is in base64.
type Key struct{ Name, Algorithm, Secret string }

var (
	comments     = regexp.MustCompile(`(?m)^\s*(#|//).*$`)
	keyName      = regexp.MustCompile(`\bkey\s+"?([^"\s{]+)"?\s*{`)
	keyAlgorithm = regexp.MustCompile(`\balgorithm\s+"?([\w.-]+)"?\s*;`)
	keySecret    = regexp.MustCompile(`\bsecret\s+"?([\w+/=]+)"?\s*;`)
	errNotAKey   = errors.New(`want one key as "tsig-keygen" prints it, or the name and the secret of a key for HMAC-SHA256: "palisade BASE64"`)
	errNotBase64 = errors.New("the secret is not in base64")
	errAlgorithm = errors.New("the algorithm is none of hmac-sha1, hmac-sha224, hmac-sha256, hmac-sha384 and hmac-sha512")
)

// ReadKey reads a key file: what "tsig-keygen" prints, or a line with the name and the secret of a key for HMAC-SHA256. Errors never have
// the file's content.
func ReadKey(file string) (Key, error) {
	content, err := text.ReadFile(file)
	if err != nil {
		return Key{}, err
	}
	key, err := parseKey(comments.ReplaceAllString(string(content), ""))
	if err != nil {
		return Key{}, fmt.Errorf("%s: %w", file, err)
	}
	return key, nil
}

func parseKey(content string) (k Key, err error) {
	names := keyName.FindAllStringSubmatch(content, 2)
	algorithm, secret := keyAlgorithm.FindStringSubmatch(content), keySecret.FindStringSubmatch(content)
	switch words := strings.Fields(content); {
	case len(words) == 2:
		k = Key{dns.CanonicalName(words[0]), dns.HmacSHA256, words[1]}
	case len(names) == 1 && algorithm != nil && secret != nil:
		k = Key{dns.CanonicalName(names[0][1]), dns.CanonicalName(algorithm[1]), secret[1]}
	default:
		return k, errNotAKey
	}
	if _, err := base64.StdEncoding.DecodeString(k.Secret); err != nil {
		return k, errNotBase64
	}
	if !slices.Contains([]string{dns.HmacSHA1, dns.HmacSHA224, dns.HmacSHA256, dns.HmacSHA384, dns.HmacSHA512}, k.Algorithm) {
		return k, errAlgorithm
	}
	return k, nil
}

// timeout limits one exchange with the server.
const timeout = 5 * time.Second

// Send sends an update to a server (host:port), and returns an error unless the server has made it. If keyFile is "", the update is not
// signed. Send uses TCP, or UDP if the server can't be reached over TCP.
func Send(ctx context.Context, server, keyFile string, update *dns.Msg) error {
	var key Key
	if keyFile != "" {
		var err error
		if key, err = ReadKey(keyFile); err != nil {
			return err
		}
	}
	answer, err := exchange(ctx, "tcp", server, key, update)
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		answer, err = exchange(ctx, "udp", server, key, update)
	}
	switch {
	case answer != nil && answer.Rcode != dns.RcodeSuccess: // the refusal of a wrong key is not signed, which is an error, too
		return fmt.Errorf("the name server %s refuses the update with the error %s", server, dns.RcodeToString[answer.Rcode])
	case err != nil:
		return fmt.Errorf("the name server %s: %w", server, err)
	}
	return nil
}

func exchange(ctx context.Context, network, server string, key Key, update *dns.Msg) (*dns.Msg, error) {
	const fudge = 300 // seconds that the clocks may differ, as RFC 8945 recommends
	client, m := dns.Client{Net: network, Timeout: timeout}, update.Copy()
	if key.Name != "" {
		client.TsigSecret = map[string]string{key.Name: key.Secret}
		m.SetTsig(key.Name, key.Algorithm, fudge, time.Now().Unix())
	}
	answer, _, err := client.ExchangeContext(ctx, m, server)
	return answer, err
}
