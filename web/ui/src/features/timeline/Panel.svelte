<script lang="ts">
  // What happened to one VM or account in the last 30 days.
  import { own } from '../../lib/i18n.svelte';
  import { Paged } from '../../lib/paged.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { Moment } from '../../lib/types';
  import { en } from './en';
  import Moments from './Moments.svelte';
  let { vm, account }: { vm?: string; account?: string } = $props();
  const list = new Paged<Moment>('/v1/timeline', 4, () => fleet.rev.vms + fleet.rev.blocks + fleet.rev.objects + fleet.rev.lists);
  const [ofVM, ofAccount] = $derived([vm, account]); // a property counts as changed whenever the page has read its VM again
  $effect(() => void list.load({ vm: ofVM, account: ofAccount, since: '30d' }));
</script>

<section class="panel" data-timeline>
  <header><h2>{own(en).title}</h2><a class="small" href="/timeline?since=7d&search={encodeURIComponent(vm ?? account ?? '')}">{own(en).ranges['7d']}</a></header>
  <Moments {list} />
</section>
