package upstream

import (
	"context"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pelletier/go-toml/v2"
)

func single(a string) netip.Prefix { return netip.MustParsePrefix(a + "/32") }

// read decodes a section as the agent does.
func read(text string) (*Config, error) {
	file := struct {
		Upstream *Config `toml:"upstream"`
	}{defaults()}
	if err := toml.NewDecoder(strings.NewReader(text)).DisallowUnknownFields().Decode(&file); err != nil {
		return nil, err
	}
	return file.Upstream, file.Upstream.Validate()
}

// TestTheConfigOfTheManual checks that the example in docs/guides/upstream.md is valid, and that the communities in it are the defaults.
func TestTheConfigOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../docs/guides/upstream.md")
	if err != nil {
		t.Fatal(err)
	}
	example := regexp.MustCompile("(?s)```toml\n(\\[upstream\\].*?)```").FindSubmatch(page)
	if example == nil {
		t.Fatal("the page has no config")
	}
	c, err := read(string(example[1]))
	if err != nil {
		t.Fatal(err)
	}
	if peer, _ := c.peer(); peer.String() != "192.0.2.1:179" || strings.Join(c.Communities, " ") != strings.Join(defaults().Communities, " ") {
		t.Errorf("it says %+v", c)
	}
}

func TestWrongConfigsAreRefused(t *testing.T) {
	const good = "[upstream]\npeer = \"192.0.2.1\"\npeer_as = 1\nlocal_as = 2\n"
	for text, want := range map[string]string{
		"":                                 "",
		good:                               "",
		"[upstream]\nlocal_as = 2":         "peer: is missing",
		"[upstream]\npeer = \"192.0.2.1\"": "peer_as: is missing",
		"[upstream]\npeer = \"192.0.2.1\"\npeer_as = 1":  "local_as: is missing",
		strings.Replace(good, "192.0.2.1", "router", 1):  `peer: "router" is not an IP address`,
		good + "password_file = \"bgp\"":                 "password_file: \"bgp\" is not an absolute path",
		good + "next_hop = \"::1\"":                      "next_hop: \"::1\" is not an IPv4 address",
		good + "next_hop6 = \"192.0.2.1\"":               "next_hop6: \"192.0.2.1\" is not an IPv6 address",
		good + "communities = []":                        "communities: are missing",
		good + "communities = [\"65536:1\"]":             "communities: \"65536:1\" is not a community",
		good + "communities = [\"65535:666\", \"none\"]": "communities: \"none\" is not a community",
	} {
		if _, err := read(text); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// A loop that returns before its context ends stops the whole agent. So the loop must wait even on a node without a router.
func TestWithoutARouterTheLoopWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- (&announcer{cfg: defaults()}).run(ctx) }()
		synctest.Wait()
		select {
		case err := <-ended:
			t.Errorf("the loop has ended: %v", err)
		default:
		}
		cancel()
		synctest.Wait()
	})
}
