<script lang="ts">
  // Warns that a block on a single address leaves the other addresses of its VM open, and names them.
  import { get, path } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { otherAddresses, short, visible } from '../../lib/text';
  import type { VM } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  import Unbroken from '../common/Unbroken.svelte';
  let { address, vms }: { address: string; vms: string[] } = $props();
  let found = $state.raw<VM[]>([]);
  const few = 3;
  const ids = $derived(vms.slice(0, few).join('\n')); // a text, because an equal text does not run the effect again, as a new array would

  $effect(() => {
    const ctl = new AbortController();
    const wanted = short(address).includes('/') ? [] : ids.split('\n').filter(Boolean);
    Promise.all(wanted.map((id) => get<VM>(path('vms', id), undefined, { signal: ctl.signal }))).then((x) => (found = x), () => (found = []));
    return () => ctl.abort();
  });
  const open = $derived(found.map((vm) => ({ vm, list: otherAddresses(vm, address) })).filter((x) => x.list.length));
</script>

{#each open as x (x.vm.id)}
  <p class="notice warn" data-open-addresses={x.vm.id}><Icon name="info" /><span><Unbroken text={t().block.staysOpen(visible(x.vm.name || x.vm.id, 60), x.list.slice(0, 6).join(', ') + (x.list.length > 6 ? ' …' : ''))} /></span></p>
{/each}
