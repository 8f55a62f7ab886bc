package parse

import (
	"strings"
	"testing"
)

func TestAFiltersTagDoesNotDecideTheKind(t *testing.T) {
	for _, tag := range []string{
		"[SPAM]", "***SPAM***", "*****SPAM*****", "*** SPAM ***", "{Spam?}", "{Definitely Spam?}", "[ SPAM ]", "[*Spam*]", "[***SPAM***]",
		"[SUSPECTED SPAM]", "[Probable spam]", "[!!SPAM]", "[SPAM MEDIUM]", "[spam: 7.10/5.00]", "[85% SPAM]", "***SPAM(6.1)***", "(SPAM)",
		"<SPAM>", "++SPAM++", "SPAM:", "SPAM-LOW:", "Fwd: SPAM:", "[Ticket 7] [Possible Spam]", "=?utf-8?Q?=5BSPAM=5D?=",
	} {
		r := mustRead(t, "From: a@example.net\nSubject: "+tag+" Abuse report\n\n"+log)
		if r.Kind != Guessing || !strings.Contains(strings.ToLower(r.Subject), "spam") {
			t.Errorf("%s: the kind is %s, and the subject %q", tag, r.Kind, r.Subject)
		}
	}
}

func TestAReportersOwnSubjectDecidesTheKind(t *testing.T) {
	for subject, want := range map[string]Kind{
		"Spam from your network": Mail, "[SPAM] Spam from your network": Mail, "Spam: 192.0.2.7": Mail, "[spam 198.51.100.17]": Mail,
		"FW: Hello (SPAM report)": Mail, "REPORT OF SPAM: 192.0.2.7": Mail, "[SPAM] [phishing] on your server": Phishing,
	} {
		if r := mustRead(t, "From: a@example.net\nSubject: "+subject+"\n\n"+log); r.Kind != want {
			t.Errorf("%s: the kind is %s, want %s", subject, r.Kind, want)
		}
	}
}

func TestAFiltersTagChangesNoOtherDecision(t *testing.T) {
	if r := mustRead(t, "From: a@example.net\nSubject: [SPAM] Out of office\n\nBack on Monday."); !r.Automatic {
		t.Error("an automatic reply became a report")
	}
	r := mustRead(t, csvMail("a@example.net", "***SPAM*** Accessible SSH Report", "a.csv", "timestamp,ip\n2027-01-01 10:00:00,192.0.2.7"))
	if !r.Routine || !r.Mentions[0].Exposed {
		t.Errorf("a list of exposed services became a complaint: %+v", r)
	}
}

func TestSpamAssassinsNoticeIsUnwrapped(t *testing.T) {
	const notice, flagged = "\nSpam detection software has identified this email as possible spam.", "; x-spam-type=original"
	for _, c := range []struct{ text, parameter, sender, want string }{
		{notice, flagged, "reporter@example.org", "plain guessing; 192.0.2.7"},
		{notice, "", "desk@example.net", "plain mail"},
		{"\nPlease stop this spam.", flagged, "desk@example.net", "plain mail"},
	} {
		r := mustRead(t, multipart("a", c.text, "Content-Type: message/rfc822"+c.parameter+"\n\nFrom: reporter@example.org\n\n"+log))
		if !strings.HasPrefix(summary(r), c.want) || r.Sender != c.sender {
			t.Errorf("%q%s: %s, by %s", c.text, c.parameter, summary(r), r.Sender)
		}
	}
	if r := mustRead(t, multipart("a", notice, "Content-Type: message/rfc822"+flagged+"\n\ndamaged")); !r.Incomplete {
		t.Errorf("a damaged original: %+v", r)
	}
}
