package chat

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/palisade/palisade/feature/notify/channel"
)

var (
	telegramGone = regexp.MustCompile(`"error_code":(401|403|404)\b|chat not found|upgraded to a supergroup|rights to send`)
	telegramID   = regexp.MustCompile(`^-?[0-9]+$`)
)

// telegram recognizes chats with a bot, telegram://BOT-TOKEN@CHAT-ID: https://core.telegram.org/bots/api#sendmessage
func telegram(u *url.URL) *Chat {
	secret, whole := u.User.Password() // a token is the number of the bot, a colon and a secret
	if u.Scheme != "telegram" || !whole {
		return nil
	}
	chat := u.Host
	if !telegramID.MatchString(chat) {
		chat = "@" + chat // a public channel
	}
	token := u.User.Username() + ":" + strings.TrimSuffix(secret, "@")
	to := &url.URL{Scheme: "https", Host: "api.telegram.org", Path: "/bot" + token + "/sendMessage"}
	return &Chat{Service: "telegram", URL: to, gone: telegramGone, document: func(m channel.Message) any {
		return map[string]any{"chat_id": chat, "text": m.Text, "link_preview_options": map[string]bool{"is_disabled": true}}
	}}
}
