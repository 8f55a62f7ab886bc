package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/clitest"
)

func TestTablesNameOnlyAccounts(t *testing.T) {
	var out strings.Builder
	g := &Globals{Stdout: &out}
	g.Socket = clitest.ServeSocket(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"names":{%q:"Shop"}}`, r.URL.Query().Get("ids"))
	})
	g.accountNames = g.accountNamesFromAPI(t.Context())
	err := g.PrintTable([]string{"ID", "NAME", "OWNER", "TARGET"}, [][]string{{"42", "account 42", "42", "account 42"}})
	if err != nil || !strings.Contains(out.String(), `42  account 42  42 "Shop"  account 42 "Shop"`) {
		t.Errorf("%v\n%s", err, out.String())
	}
}
