package hostapi_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/hostapi/hostapitest"
)

func start(t *testing.T) *hostapitest.Fleet {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return hostapitest.New(t, l)
}

func TestAHostJoinsAndGetsWhatIsAssigned(t *testing.T) {
	f := start(t)
	token, err := hostapi.ParseToken(" " + f.Token.Text() + "\n")
	if err != nil {
		t.Fatal(err)
	}
	secret := hostapi.NewSecret()
	request := hostapi.JoinRequest{Name: "laptop", Token: hostapi.SecretHash(secret)}
	for range 2 { // the first answer may have been lost
		if a, err := hostapi.Join(t.Context(), token, request); err != nil || a.Role != "back" {
			t.Fatal(a, err)
		}
	}
	request.Token = hostapi.SecretHash("another host")
	if _, err := hostapi.Join(t.Context(), token, request); err == nil || !strings.Contains(err.Error(), "was used already") {
		t.Error("a token admitted a second host:", err)
	}

	// The first node can't be reached: the client goes on with the next one.
	c := hostapi.New(hostapi.Access{Nodes: append([]string{"127.0.0.1:1"}, token.Nodes...), Pins: []hostapi.Hash{token.Pin},
		Token: secret})
	a, err := c.Assignments(t.Context(), "")
	if err != nil || a.Revision != "1" {
		t.Fatal(a, err)
	}
	file := bytes.Repeat([]byte("layer "), 1000)
	sum := sha256.Sum256(file)
	image := hostapi.Image{Digest: "sha256:" + hex.EncodeToString(sum[:]), Size: int64(len(file))}
	time.AfterFunc(50*time.Millisecond, func() {
		f.Do(func() {
			f.Images[image.Digest] = file
			f.Want.Backs = []hostapi.Back{{ID: "p1", Image: image}}
		})
	})
	if a, err = c.Assignments(t.Context(), a.Revision); err != nil || a.Revision != "2" || len(a.Backs) != 1 {
		t.Fatal(a, err)
	}
	var got bytes.Buffer
	if err := c.Image(t.Context(), a.Backs[0].Image, &got); err != nil || !bytes.Equal(got.Bytes(), file) {
		t.Error("the image is not the one that was stored:", err)
	}
	image.Digest = "sha256:" + strings.Repeat("0", 64)
	f.Do(func() { f.Images[image.Digest] = file })
	if err := c.Image(t.Context(), image, &got); err == nil {
		t.Error("an image with another digest was taken")
	}
	if err := c.Report(t.Context(), hostapi.Report{Places: []hostapi.Place{{ID: "p1", State: hostapi.Failed,
		Reason: "\x1b[31mno\nsuch\u202efile"}}}); err != nil {
		t.Fatal(err)
	}
	f.Do(func() {
		if r := f.Places["p1"].Reason; r != "[31mno suchfile" {
			t.Errorf("the reason is %q", r)
		}
	})

	token.Pin[0]++
	if _, err := hostapi.Join(t.Context(), token, request); err == nil || !strings.Contains(err.Error(), "another fleet") {
		t.Error("a host talks to a server that its token does not name:", err)
	}
}

// TestANodeThatIsDownIsNotAskedAgain: its silence would delay every request after a change of the assignments.
func TestANodeThatIsDownIsNotAskedAgain(t *testing.T) {
	f := start(t)
	down, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer down.Close()
	var asked atomic.Int64
	go func() {
		for {
			c, err := down.Accept()
			if err != nil {
				return
			}
			asked.Add(1)
			_ = c.Close()
		}
	}()
	secret := hostapi.NewSecret()
	if _, err := hostapi.Join(t.Context(), f.Token, hostapi.JoinRequest{Token: hostapi.SecretHash(secret)}); err != nil {
		t.Fatal(err)
	}
	access := hostapi.Access{Nodes: append([]string{down.Addr().String()}, f.Token.Nodes...), Pins: []hostapi.Hash{f.Token.Pin}, Token: secret}
	c := hostapi.New(access)
	for range 3 {
		if err := c.Report(t.Context(), hostapi.Report{}); err != nil {
			t.Fatal(err)
		}
		c.Use(access)
	}
	if n := asked.Load(); n != 1 {
		t.Errorf("the node that is down was asked %d times", n)
	}
}

func TestADamagedTokenIsExplained(t *testing.T) {
	good := hostapi.Token{Nodes: []string{"fleet.example:7710"}, Secret: "s"}.Text()
	for text, want := range map[string]string{
		"": "begin with pht1.", "pjt1.abc": "begin with pht1.", good[:len(good)-3]: "cut or changed",
		strings.Replace(good, "eyJ", "eyK", 1):                              "cut or changed",
		hostapi.Token{Nodes: []string{"fleet.example"}, Secret: "s"}.Text(): "missing port",
	} {
		if _, err := hostapi.ParseToken(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestOnlyTheHostOpensAnEnvironment(t *testing.T) {
	key, err := hostapi.NewPrivateKey()
	if err != nil {
		t.Fatal(err)
	}
	sealed, err := hostapi.Seal(hostapi.Public(key), "p1", map[string]string{"PASSWORD": "secret"})
	if err != nil || bytes.Contains(sealed, []byte("secret")) {
		t.Fatal(err)
	}
	if e, err := hostapi.Open(key, "p1", sealed); err != nil || e["PASSWORD"] != "secret" {
		t.Error(e, err)
	}
	if _, err := hostapi.Open(key, "p2", sealed); err == nil {
		t.Error("the environment of one app was opened as that of another")
	}
	other, _ := hostapi.NewPrivateKey()
	if _, err := hostapi.Open(other, "p1", sealed); err == nil {
		t.Error("another host opened it")
	}
}
