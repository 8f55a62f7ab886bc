package tenancy

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestASaleThatIsDatedAheadCountsFromTheReset(t *testing.T) {
	f, reader := apitest.New(t), new(Reader)
	f.Form()
	now := f.View().Time()
	data, _ := json.Marshal([]Change{
		{VM: "web", Owner: "ann", Index: 1, At: now}, {VM: "web", Owner: "bob", Index: 2, At: now.Add(time.Hour)},
	})
	f.Later(time.Hour)
	f.Apply(fsm.PutObject{Kind: Object, ID: "1", Data: string(data)})
	reader.Read(f.View())
	f.Later(-time.Hour)
	f.Apply(fsm.ResetTime{})
	if p, _ := reader.Read(f.View()).Then("web", f.View().Time()); p.Owner != "bob" {
		t.Errorf("the VM belongs to %q", p.Owner)
	}
}
