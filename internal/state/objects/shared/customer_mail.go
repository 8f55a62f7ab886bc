package shared

import (
	"time"

	"github.com/palisade/palisade/internal/state/objects"
)

// CustomerMail has the settings of the mails to all customers.
type CustomerMail struct {
	From      string `json:"from" maxLength:"254" example:"support@example.net" doc:"The sender's address"`
	Name      string `json:"name,omitempty" maxLength:"100" doc:"The hoster's name; by default that of the customer page"`
	ReplyTo   string `json:"reply_to,omitempty" maxLength:"254" doc:"By default the contact of the customer page, if that is an e-mail address"`
	Signature string `json:"signature,omitempty" maxLength:"1000" doc:"The last lines of each mail; by default the hoster's name and contact"`
	Channel   string `json:"channel,omitempty" maxLength:"64" doc:"The only channel for these mails; by default all that send e-mail"`
	Unpaid    bool   `json:"unpaid,omitempty" doc:"Also mail about blocks with the reason unpaid"`
}

// CustomerMails has one object while customers are mailed. feature/notify writes it.
var CustomerMails = objects.Declare(objects.Spec[CustomerMail]{
	Name:  "customer-mail",
	Limit: 1,
})

// AccountRecipient precedes the account in the recipient of a mail to a customer. No other recipient's name has a space.
const AccountRecipient = "account "

// Notification is a message in the queue, or its outcome.
type Notification struct {
	Recipient string `json:"recipient"`
	State     string `json:"state"`
	Subject   string `json:"subject,omitempty"`
}

// Notifications are written by feature/notify.
var Notifications = objects.Declare(objects.Spec[Notification]{Name: "notify-message", Access: objects.Access{Private: true}})

// AppOutage says that an app has had no healthy replica for some minutes.
type AppOutage struct {
	Account string    `json:"account,omitempty"`
	Since   time.Time `json:"since"`
}

// AppOutages have the names of apps as ids. feature/apps writes them while customers are mailed.
var AppOutages = objects.Declare(objects.Spec[AppOutage]{Name: "app_outage"})
