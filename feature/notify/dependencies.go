package notify

import (
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/chat"
	"github.com/palisade/palisade/feature/notify/internal/oauth"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/dependency"
	"github.com/palisade/palisade/internal/util/files"
)

// dependencies returns the servers through which notifications reach staff. Those with sealed addresses are known only on voters.
func dependencies(n *feature.Node, cfg *Config) (all []dependency.Server) {
	view := n.View()
	for o, g := range kindSealedChannel.All(view) {
		if u, err := parse(n.Secrets, o.ID, &g); err == nil && u.Scheme != "gammu" {
			all = append(all, dependency.At("a notification channel", u.Hostname()))
		}
		if g.OAuth == "" {
			continue
		}
		if text, err := n.Secrets.Open(sealOAuth, o.ID, g.SealedOAuth); err == nil {
			credentials, _ := oauth.Parse(string(text)) // checked when they were set
			all = append(all, dependency.At("a notification channel", credentials.TokenURI))
		}
	}
	for o, to := range kindSealedRecipient.All(view) {
		if to.Account != "" || to.Channel != channel.Chat && to.Channel != channel.Webhook {
			continue
		}
		address, err := feature.OpenAddress(n.Secrets, sealAddress, o.ID, to.url())
		if err != nil {
			continue
		}
		if to.Channel == channel.Webhook {
			all = append(all, dependency.At("a webhook", address))
		} else if c, err := chat.Find(address); err == nil {
			all = append(all, dependency.At("a chat", c.URL.Hostname()))
		}
	}
	if address, err := files.ReadSecret(cfg.HeartbeatFile); err == nil && strings.Contains(address, "://") {
		all = append(all, dependency.At("the heartbeat's watchdog", address))
	}
	if cfg.Proxy != "" {
		all = append(all, dependency.At("the proxy for notifications", cfg.Proxy))
	}
	return all
}

// declareDependencies adds the answer that lists dependencies.
func declareDependencies(answers map[string]fsm.Answerer, n *feature.Node, cfg *Config) {
	dependency.Notify.Declare(answers, func() []dependency.Server { return dependencies(n, cfg) })
}
