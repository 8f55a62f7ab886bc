package notify

import (
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestABusyRecipientDoesNotDisplaceOthersMessages(t *testing.T) {
	now, messages := time.Now(), make([]stored, maxKept+1)
	for i := range messages {
		m := &messages[i]
		m.Object, m.State, m.Done, m.Recipient = &fsm.Object{ID: strconv.Itoa(i)}, failed, now, "staff"
	}
	messages[0].Recipient = "customer"
	if got, want := old(messages, now), []fsm.Op{kindMessage.Delete("1", 0)}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want the staff's oldest message deleted", got)
	}
}
