package billing

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/syncstate"
)

const (
	freeEnded   = "&keep_debtors_blocked=false"
	tableHeader = "service,account,state,vm\n"
	// lastOwes has a debtor in its last row, whose VM's id begins with that of another VM.
	lastOwes = tableHeader + "1,ann,active,a\n2,bob,active,b\n3,cy,suspended,ab\n"
)

// sendTable sends a complete table with a billing token. options are further parameters, each after an ampersand.
func (b *bed) sendTable(status int, says, options, body string) {
	b.t.Helper()
	b.later(time.Second)
	query := "?format=table&by=id&complete=true&queried_at=" + b.now.UTC().Format(time.RFC3339Nano) + options
	b.want(status, says, http.MethodPost, servicesPath+query, "shop-token", body)
}

// wantStates checks the states of the stored services, in the order of their ids.
func (b *bed) wantStates(want string) {
	b.t.Helper()
	var states []string
	for _, s := range syncstate.Read(b.f.View(), "token:shop", fsm.ReasonUnpaid).Services() {
		states = append(states, s.State)
	}
	if got := strings.Join(states, " "); got != want {
		b.t.Fatalf("the services are %q, want %q", got, want)
	}
}

func shopWithDebtor(t *testing.T) *bed {
	t.Helper()
	b := newShop(t)
	b.create("ab")
	b.sendTable(http.StatusOK, `"blocked":1`, "", lastOwes)
	return b
}

func TestTablesAsPeopleSaveThem(t *testing.T) {
	const plain = "service,account,vm,state,addresses\n1,ann,a,Suspended,\"192.0.2.1, 192.0.2.2\"\n2,bob,b,Active,\n"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(plain)
	if err != nil {
		t.Fatal(err)
	}
	for name, body := range map[string]string{
		"plain": plain, "UTF-16": utf16, "no last line break": strings.TrimSuffix(plain, "\n"),
		"Windows":  "\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n"),
		"comments": "# service, vm and state\n\n" + plain + "# end\n",
		"Excel": "sep=;\nServices, all products;;;;\n;;;;\nName;Service ID;Account;VM;Status;Addresses\n" +
			"Error: Ltd;1;ann;a;Suspended;192.0.2.1,192.0.2.2\nM\xfcller, Bob;2;bob;b;Active;\n;;;;;\n",
		"mysql -B": "service\taddresses\taccount\tvm\tstate\n1\t192.0.2.1\r\\n192.0.2.2\tann\ta\tSuspended\n2\tNULL\tbob\tb\tActive\n",
		"mysql -t": "+--+--+\n| service | account | vm | state | addresses |\n+--+--+\n| 1 | ann | a | Suspended | 192.0.2.1 192.0.2.2 |\n" +
			"| 2 | bob | b | Active | NULL |\n+--+--+\n",
		"psql": " service | account | vm | state | addresses\n---+---\n 1 | ann | a | suspended | {192.0.2.1,192.0.2.2}\n" +
			" 2 | bob | b | active | \n(2 rows)\n",
	} {
		t.Run(name, func(t *testing.T) {
			b := newShop(t)
			b.sendTable(http.StatusOK, `"refused":0`, "&set_owners=true", body)
			b.expect("a", "")
			b.wantOwners("ann bob -", "")
			s, _ := syncstate.Read(b.f.View(), "token:shop", fsm.ReasonUnpaid).Service("1")
			if want := syncstate.JoinAddresses([]string{"192.0.2.1", "192.0.2.2"}); s.Addresses != want {
				t.Errorf("the addresses are %q, want %q", s.Addresses, want)
			}
		})
	}
}

func TestABrokenTableChangesNothing(t *testing.T) {
	paid := strings.Replace(lastOwes, "suspended", "active", 1)
	for body, says := range map[string]string{
		"":                                      "is empty",
		tableHeader:                             "has no services",
		strings.TrimPrefix(paid, tableHeader):   "must begin with a header",
		strings.Repeat("A title\n", 6) + paid:   "must begin with a header",
		"PHP Fatal error: out of time\n" + paid: "line 1 is an error message",
		paid + "ERROR 2013: Lost connection\n":  "line 5 is an error message",
		"service,vm,state\xa0\n3,ab,active\n":   "line 1 is not UTF-8",
		"service,vm,state\n3,ab,active\n":       "needs a column that is called account",
	} {
		b := shopWithDebtor(t)
		const options = "&allow_lifting=9&set_owners=true"
		b.sendTable(http.StatusUnprocessableEntity, says, options+"&dry_run=true", body)
		b.want(http.StatusUnprocessableEntity, says, http.MethodPost,
			servicesPath+"?format=table&by=id&queried_at=2027-01-01T00:00:00Z"+options, "shop-token", body)
		b.expect("ab", "")
		b.sendTable(http.StatusUnprocessableEntity, says, options, body)
		b.expect("ab", says)
		b.sendTable(http.StatusOK, `"lifted":1`, "", paid)
		b.expect("", "")
	}
}

func TestATableThatIsCutOffAnywhereFreesNoDebtor(t *testing.T) {
	for _, options := range []string{"", freeEnded} {
		b := shopWithDebtor(t)
		for end := range len(lastOwes) {
			b.later(time.Second)
			query := "?format=table&by=id&complete=true&queried_at=" + b.now.UTC().Format(time.RFC3339Nano) + options
			b.call(http.MethodPost, servicesPath+query, "shop-token", lastOwes[:end])
			b.sendTable(http.StatusOK, `"kept":1,"blocked":0,"changed":0,"lifted":0`, options, lastOwes)
			b.wantStates("active active suspended") //nolint:dupword // the states of three services
		}
	}
}

//nolint:dupword // the states of three services
func TestVanishedRows(t *testing.T) {
	const ann, bob, cy = "1,ann,active,a\n", "2,bob,active,b\n", "3,cy,suspended,ab\n"
	for name, c := range map[string]struct{ rows, options, states, blocked, problem string }{
		"a service ends":          {ann + cy, "", "active ended suspended", "ab", ""},
		"not in a dry run":        {ann + cy, "&dry_run=true", "active active suspended", "ab", ""},
		"also if it is pending":   {ann + "2,bob,pending,b\n" + cy, "", "active ended suspended", "ab", ""},
		"not more than half":      {cy, "&allow_lifting=1", "active active suspended", "ab", "2 of 3 services have no row"},
		"unless that is allowed":  {cy, "&allow_lifting=2", "ended ended suspended", "ab", ""},
		"history does not count":  {cy + "7,x,ended,c\n8,x,ended,c\n", "", "active active suspended", "ab", "2 of 3 services"},
		"a debtor stays":          {ann + bob, freeEnded, "active active suspended", "ab", "suspended services have no row (3)"},
		"or ends with its block":  {ann + bob, "", "active active ended", "ab", ""},
		"or is freed if allowed":  {ann + bob, freeEnded + "&allow_lifting=1", "active active ended", "", ""},
		"or by a row":             {ann + bob + "3,cy,cancelled,ab\n", freeEnded, "active active ended", "", ""},
		"a payment is no further": {ann + "3,cy,active,ab\n", "", "active ended active", "", ""},

		"an unknown state stays":       {ann + "3,cy,paid,ab\n", "&allow_lifting=9", "active ended suspended", "ab", "unknown state"},
		"an unread row ends nothing":   {ann + bob + "3 x,cy,active,ab\n", "&allow_lifting=9", "active active suspended", "ab", "line 4"},
		"nor does a cut row":           {cy + "1,ann,active,a", "&allow_lifting=9", "active active suspended", "ab", "cut off"},
		"also if that does not count":  {ann + cy + "7,x,pending,", "", "active active suspended", "ab", "cut off"},
		"a whole table needs no break": {ann + bob + "3,cy,active,ab", "", "active active active", "", ""},
		"also with an empty last cell": {ann + bob + "3,cy,active,", "", "active active active", "", ""},
		"or another VM":                {ann + bob + "3,cy,suspended,c", "", "active active suspended", "c", ""},
		"or a last row that is absent": {ann + bob + cy + "7,x,pending,", "", "active active suspended", "ab", ""},
		"but not a shorter account":    {ann + bob + "3,c,active,ab", "", "active active suspended", "ab", "cut off"},
	} {
		t.Run(name, func(t *testing.T) {
			b := shopWithDebtor(t)
			b.sendTable(http.StatusOK, "", c.options, tableHeader+c.rows)
			b.wantStates(c.states)
			b.expect(c.blocked, c.problem)
		})
	}
}

func TestAVanishedDebtorKeepsNoOtherServiceFromEnding(t *testing.T) {
	b := shopWithDebtor(t)
	b.sendTable(http.StatusOK, "", "", lastOwes+"4,di,active,c\n")
	b.sendTable(http.StatusOK, `"vanished":["4"]`, freeEnded, tableHeader+"1,ann,active,a\n2,bob,active,b\n")
	b.wantStates("active active suspended ended") //nolint:dupword // the states of four services
}

func TestAnEndedRowCountsOnlyForALiveServiceOrAsAnEvent(t *testing.T) {
	b := shopWithDebtor(t)
	const old = "7,di,Terminated,c\n"
	b.sendTable(http.StatusOK, `"refused":1`, "", lastOwes+old+"8,di,ended,c\n8,di,active,c\n")
	b.wantStates("active active suspended") //nolint:dupword // the states of three services
	b.want(http.StatusOK, "", http.MethodPost, servicesPath+"?format=table&by=id&queried_at="+b.now.UTC().Format(time.RFC3339Nano),
		"shop-token", tableHeader+old)
	b.wantStates("active active suspended ended") //nolint:dupword // the states of four services
}

func TestATableLiftsTheBlocksOfAnEarlierSyncOnlyIfAllowed(t *testing.T) {
	b := newShop(t)
	b.want(http.StatusOK, `"blocked":3`, http.MethodPut, "/v1/sync/unpaid?by=id", "shop-token", "a\nb\nc\n")
	const two = tableHeader + "1,ann,suspended,a\n2,bob,suspended,b\n"
	b.sendTable(http.StatusOK, `"kept":2`, "", two)
	b.expect("a b c", "1 of 3 blocks are on VMs without a service")
	b.sendTable(http.StatusOK, "", "&allow_lifting=1", two)
	b.expect("a b", "")
}

func TestOnlyTheParameterMakesABodyATable(t *testing.T) {
	b := newShop(t)
	lines := servicesPath + "?by=id&queried_at=" + b.now.UTC().Format(time.RFC3339Nano)
	b.want(http.StatusUnprocessableEntity, "needs format=table", http.MethodPost, lines, "shop-token", lastOwes)
	b.want(http.StatusOK, `"blocked":1`, http.MethodPost, lines, "shop-token", `{"id":"1","vm":"a","state":"suspended"}`)
	b.want(http.StatusOK, `"refused":0`, http.MethodPost, lines, "shop-token", "")
}

func TestAReportNamesTheOwnersThatItChanges(t *testing.T) {
	b := newShop(t)
	const options = "&set_owners=true"
	b.sendTable(http.StatusOK, `"vm":"a","new_owner":"ann"`, options, tableHeader+"1,ann,active,a\n")
	b.sendTable(http.StatusOK, `"services":[]`, options, tableHeader+"1,ann,active,a\n")
	b.sendTable(http.StatusOK, `"vm":"a","new_owner":"bob"`, options, tableHeader+"1,bob,active,a\n")
}

func TestARespelledAccountChangesNoOwner(t *testing.T) {
	const options, formatted = "&set_owners=true", "a spreadsheet has formatted"
	for _, c := range []struct{ account, cell, problem string }{
		{"1043", "1.043", formatted}, {"1043", `"1,043.00"`, formatted}, {"1043", "1\u00a0043", formatted}, {"1044", "1044.0", formatted},
		{"123456789012", "1.23457E+11", formatted}, {"0042", "42", formatted},
		{"1043", "None", ""}, {"1043", "NaN", ""}, {"1.043", "1.043", ""},
	} {
		t.Run(c.cell, func(t *testing.T) {
			b := newShop(t)
			b.f.Apply(fsm.DeclareVM{ID: "a", Owner: c.account})
			b.sendTable(http.StatusOK, `"blocked":1`, options, tableHeader+"1,"+c.account+",suspended,a\n")
			b.sendTable(http.StatusOK, `"lifted":1`, options, tableHeader+"1,"+c.cell+",active,a\n")
			b.wantOwners(c.account+" - -", c.problem)
			if c.problem != "" { // the account's next VM must not escape its blocks either
				b.sendTable(http.StatusOK, `"refused":1`, options, tableHeader+"1,"+c.account+",active,a\n2,"+c.cell+",active,b\n")
				b.wantOwners(c.account+" - -", c.problem)
			}
		})
	}
}
