package browser

import (
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// addLabels changes the API's answers as if guest5 were the server "shop" of OpenStack. The lab's inventory has no labels.
const addLabels = `(() => {
	const real = window.fetch;
	const platform = { label: 'shop', owner: 'openstack:826843a46fb041908097375c726df060', owner_label: 'acme', overruled: ['203.0.113.9'],
		assignments: [{ address: '203.0.113.50', source: 'neutron', use: 'translated' }] };
	window.fetch = async (to, how) => {
		const answer = await real(String(to).replace('q=shop', 'q=guest5'), how);
		if (!answer.ok || !/v1\/(vms|search)/.test(to)) return answer;
		const body = JSON.parse(await answer.text(), (_, v) => v?.name === 'guest5' && v.nics ? { ...v, ...platform } : v);
		return new Response(JSON.stringify(body), answer);
	};
	return true;
})()`

func TestSlowALabelIsShownButSelectsNoTarget(t *testing.T) {
	b := open(t, lab(t), "node-1")
	b.login("operator")
	b.until("the answers have labels", addLabels)
	b.visit("/vms")
	b.until("the list has the labels", says("main", "“acme”"))
	b.write("#search", "block shop")
	b.until("the command is offered", says("#search-hits", "Block shop"))
	b.press(kb.Enter)
	b.until("the VM is offered, but not selected", says("#target-0[aria-selected=false]", "“shop” guest5"))
	b.press(kb.ArrowDown)
	b.press(kb.Enter)
	b.until("a person can choose it", says("dialog[open] [data-target]", "guest5"))
	b.click("Cancel")
	b.visit("/vms/guest5")
	b.until("its page has the floating address", says("[data-assigned]", "through NAT"))
	b.quiet()
}
