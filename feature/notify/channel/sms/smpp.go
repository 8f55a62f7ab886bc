package sms

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"strings"
	"time"

	"github.com/linxGnu/gosmpp"
	"github.com/linxGnu/gosmpp/data"
	"github.com/linxGnu/gosmpp/pdu"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// throttlePause is the time between two attempts to submit the same part. Many accounts may send only one part a second.
	throttlePause = time.Second
	// throttleTries is how often the first part is submitted before another gateway may take the message.
	throttleTries = 4
)

// errThrottled says that the server takes no more messages at the moment.
var errThrottled = errors.New("the gateway takes no more messages for now")

// statusError is an error status in an answer of the server. The session goes on.
type statusError struct{ error }

func (e *statusError) Unwrap() error { return e.error }

// smpp sends an SMS by SMPP 3.4.
func (p *Provider) smpp(ctx context.Context, m channel.Message) (string, error) {
	parts, err := p.submits(m)
	if err != nil {
		return "", err
	}
	password, _ := p.URL.User.Password()
	port := cmp.Or(p.URL.Port(), "2775")
	auth := gosmpp.Auth{SMSC: net.JoinHostPort(p.URL.Hostname(), port), SystemID: p.URL.User.Username(), Password: password}
	connect := func(ctx context.Context) (*gosmpp.Connection, error) {
		conn, err := gosmpp.TXConnector(func(string) (net.Conn, error) {
			return p.Net.Dial(ctx, p.server(p.ownNetworksOnly()), port, p.URL.Scheme == "smpps")
		}, auth).Connect()
		if err != nil {
			return nil, fmt.Errorf("connect and log in: %w", err)
		}
		return conn, nil
	}
	ids := make([]string, len(parts))
	sessions := cmp.Or(p.Sessions, &Sessions{})
	err = sessions.use(ctx, p.URL.Scheme+" "+auth.SystemID+" "+auth.SMSC, connect, func(ctx context.Context, conn *gosmpp.Connection) error {
		for i, part := range parts {
			ids[i], err = submit(conn, part)
			// Once the server has taken a part, go on trying: the next attempt would send and bill that part again.
			for try := 1; errors.Is(err, errThrottled) && (i > 0 || try < throttleTries) && loop.Sleep(ctx, throttlePause); try++ {
				ids[i], err = submit(conn, part)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	return "message id " + channel.Brief(strings.Join(ids, ", ")), nil
}

// ownNetworksOnly reports whether the login and the messages must not go over foreign networks, where others could read them.
func (p *Provider) ownNetworksOnly() bool { return p.URL.Scheme == "smpp" && !p.Plain }

// submits returns the parts of an SMS: more than one if the text is long.
func (p *Provider) submits(m channel.Message) ([]*pdu.SubmitSM, error) {
	const international, alphanumeric, isdn = 1, 5, 1 // two types of numbers (TON), and the numbering plan of telephones (NPI)
	submit, _ := pdu.NewSubmitSM().(*pdu.SubmitSM)
	to, err := pdu.NewAddressWithTonNpiAddr(international, isdn, strings.TrimPrefix(m.To, "+"))
	if err != nil {
		return nil, &channel.RefusedError{Answer: fmt.Sprintf("%q is not a phone number", m.To)}
	}
	from, err := pdu.NewAddressWithTonNpiAddr(international, isdn, strings.TrimPrefix(p.From, "+"))
	if strings.Trim(p.From, "+0123456789") != "" {
		from, err = pdu.NewAddressWithTonNpiAddr(alphanumeric, 0, p.From)
	}
	if err != nil {
		return nil, fmt.Errorf("the sender %q is too long", p.From)
	}
	submit.DestAddr = to
	if p.From != "" {
		submit.SourceAddr = from
	}
	encoding, texts := parts(m.Text, p.isLatin())
	out := make([]*pdu.SubmitSM, len(texts))
	for i, text := range texts {
		part := *submit
		if err := part.Message.SetMessageDataWithEncoding(text, encoding); err != nil {
			return nil, err
		}
		if len(texts) > 1 {
			// This reference number is the same in each attempt, so that a phone can join parts that come from different attempts.
			number := crc32.ChecksumIEEE([]byte(m.ID + m.Text))
			part.EsmClass |= data.SM_UDH_GSM
			part.Message.SetUDH(pdu.UDH{pdu.NewIEConcatMessage(byte(len(texts)), byte(i+1), byte(number))})
		}
		out[i] = &part
	}
	return out, nil
}

// submit sends one part and waits for the answer to it.
func submit(conn *gosmpp.Connection, part *pdu.SubmitSM) (id string, err error) {
	part.AssignSequenceNumber()
	if _, err := conn.WritePDU(part); err != nil {
		return "", err
	}
	for {
		p, err := pdu.Parse(conn)
		if err != nil {
			return "", err
		}
		if p.GetHeader().SequenceNumber != part.SequenceNumber || p.CanResponse() {
			if p.CanResponse() { // the server asks whether the connection is alive
				if _, err := conn.WritePDU(p.GetResponse()); err != nil {
					return "", err
				}
			}
			continue
		}
		status := p.GetHeader().CommandStatus
		resp, ok := p.(*pdu.SubmitSMResp)
		switch {
		case status == data.ESME_RINVDSTADR || status == data.ESME_RINVDSTTON || status == data.ESME_RINVDSTNPI:
			return "", &statusError{&channel.RefusedError{Answer: status.Desc()}}
		case status == data.ESME_RINVMSGLEN || status == data.ESME_RSUBMITFAIL || status == data.ESME_RX_R_APPN: // a filter, for example
			return "", &statusError{&channel.RefusedError{Answer: status.Desc(), Reaction: channel.GoOn}}
		case status == data.ESME_RTHROTTLED || status == data.ESME_RMSGQFUL:
			return "", &statusError{fmt.Errorf("%w: %s (%s)", errThrottled, status.Desc(), status)}
		case status != data.ESME_ROK:
			return "", &statusError{fmt.Errorf("the gateway answered: %s (%s)", status.Desc(), status)}
		case !ok:
			return "", fmt.Errorf("the gateway answered with %T", p)
		}
		return resp.MessageID, nil
	}
}
