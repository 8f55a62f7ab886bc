// Package webhook posts messages to programs.
package webhook

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/internal/util/outbound"
)

// Program receives messages as signed JSON documents.
type Program struct {
	URL   *url.URL
	Key   []byte // signs the documents
	Net   *outbound.Network
	Inner bool // the host was in the fleet's own networks when the URL was set
}

// Send implements channel.Channel. The signature covers the id of the message, the time of this attempt and the document.
func (p *Program) Send(ctx context.Context, m channel.Message) (answer string, err error) {
	ctx, cancel := context.WithTimeout(ctx, channel.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, p.URL.String(), bytes.NewReader(m.Document))
	if err != nil {
		return "", channel.WithoutURL(err)
	}
	at := strconv.FormatInt(time.Now().Unix(), 10)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Webhook-Id", m.ID)
	req.Header.Set("Webhook-Timestamp", at)
	req.Header.Set("Webhook-Signature", "v1,"+Signature(p.Key, m.ID, at, m.Document))
	server := outbound.Server{Host: p.URL.Hostname(), Inner: p.Inner, Plain: p.URL.Scheme == "http"}
	answer, _, err = channel.Request(p.Net, server, req, nil)
	return answer, err
}
