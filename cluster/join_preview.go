package cluster

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/joining"
)

// A machine with an unused token can also ask what joining would do to its VMs. The request is one for a call back, with the VMs added.

// codePreviewed is the code of the refusal whose detail is the joining.Preview, as JSON.
const codePreviewed = "previewed"

// AskForPreview asks the member at o.Remote what joining would do to some VMs.
func AskForPreview(ctx context.Context, o JoinOptions, vms []joining.VM) (joining.Preview, error) {
	all := joining.Preview{}
	for len(vms) > 0 {
		const room = maxAdmitRequest - 2<<10 // the other fields need less than 2 KiB
		n := len(vms)
		data, _ := json.Marshal(vms) // plain data can always be encoded
		for len(data) > room && n > 1 {
			n /= 2
			data, _ = json.Marshal(vms[:n])
		}
		vms = vms[n:]
		resp, err := askToJoin(ctx, o.Remote, o.Token.Pin(), "", &peerpb.AdmitRequest{
			Token: o.Token.ID(), Secret: o.Token.Secret(), Node: o.Node, Address: o.Address, Gossip: o.Gossip, Format: fsm.Format, Vms: data,
		})
		if err != nil {
			return nil, err
		}
		if resp.GetRefusal().GetCode() != codePreviewed {
			return nil, errors.New("the token is not valid, or is used")
		}
		var part joining.Preview
		if err := json.Unmarshal([]byte(resp.GetRefusal().GetDetail()), &part); err != nil {
			return nil, err
		}
		for effect, names := range part {
			all[effect] = append(all[effect], names...)
		}
	}
	return all, nil
}

// preview answers AskForPreview, whose token has been checked.
func preview(view *fsm.View, req *peerpb.AdmitRequest) *peerpb.AdmitResponse {
	var vms []joining.VM
	if err := json.Unmarshal(req.GetVms(), &vms); err != nil {
		return &peerpb.AdmitResponse{Refusal: encodeRefusal(&fsm.Error{Code: fsm.CodeInvalid, Field: "vms", Detail: err.Error()})}
	}
	detail, _ := json.Marshal(joining.PreviewOf(view, vms)) // plain data can always be encoded
	return &peerpb.AdmitResponse{Refusal: &peerpb.Refusal{Code: codePreviewed, Detail: string(detail)}}
}
