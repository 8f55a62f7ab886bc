<script lang="ts">
  // The events in a time range, which can be filtered by a VM, an account, an address or a person.
  import { untrack } from 'svelte';
  import { isAddress } from '../../lib/bans';
  import { own } from '../../lib/i18n.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import Partly from '../../components/tables/Partly.svelte';
  import TimeField from '../../components/forms/TimeField.svelte';
  import { Paged } from '../../lib/paged.svelte';
  import { router } from '../../lib/router.svelte';
  import { Searched } from '../../lib/searched.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { TypedTime } from '../../lib/typedTime.svelte';
  import type { Moment } from '../../lib/types';
  import { en } from './en';
  import Moments from './Moments.svelte';
  import { authorOf, sentenceOf } from './sentence';
  import { SUBJECT } from './subject';
  const x = $derived(own(en));
  const q = $derived(router.query);
  const since = $derived(q.get('since') ?? '12h');
  const until = $derived(q.get('until') ?? '');
  const search = $derived(q.get('search') ?? '');
  const withBans = $derived(isAddress(search));
  const changes = () => fleet.rev.vms + fleet.rev.blocks + fleet.rev.objects + fleet.rev.access + (withBans ? fleet.rev.bans : 0)
    + (search ? fleet.rev.lists : 0);
  function cellsOf(m: Moment) {
    const { text, subject, note } = sentenceOf(m);
    return [text.split(SUBJECT).join(subject), subject, note, authorOf(m)];
  }
  const list = new Searched(new Paged<Moment>('/v1/timeline', 200, changes), cellsOf, (a, b) => Date.parse(b.at) - Date.parse(a.at));
  $effect(() => void list.load({ since, until, search, group: true, ban: withBans ? undefined : false }));
  const ranges = ['1h', '12h', '1d', '7d'];
  let other = $state(false);
  const given = $derived(other || !!until || !ranges.includes(since));
  let typing = 0;
  function typed(text: string) {
    clearTimeout(typing);
    typing = window.setTimeout(() => router.filter({ search: text.trim() }), 250);
  }
  const times = { since: new TypedTime({ past: true }), until: new TypedTime({ past: true }) };
  /** Shows a filter from the URL in its field. */
  const show = (time: TypedTime, filter: string) => untrack(() => {
    if (filter === time.at) return;
    if (filter.includes('T') && Date.parse(filter)) time.set(filter);
    else time.text = filter;
  });
  $effect(() => show(times.since, since));
  $effect(() => show(times.until, until));
  function set(field: 'since' | 'until') {
    times[field].resolve().then((at) => router.filter({ [field]: at }), () => {}); // the field shows the problem
  }
</script>

<div class="page">
  <div class="title"><h1>{x.title}</h1></div>
  <div class="row" role="search">
    <label class="grow wide"><span class="sr">{x.search}</span><input type="search" placeholder={x.search} value={search} maxlength="255" spellcheck="false" oninput={(e) => typed(e.currentTarget.value)} /></label>
    <div class="seg" role="group" aria-label={x.range}>
      {#each ranges as r (r)}<label><input type="radio" name="range" checked={!given && since === r} onchange={() => { other = false; router.filter({ since: r, until: '' }); }} /><span>{x.ranges[r]}</span></label>{/each}
      <label><input type="radio" name="range" checked={given} onchange={() => (other = true)} /><span>{x.own}</span></label>
    </div>
  </div>
  {#if given}
    <div class="row">
      {#each ['since', 'until'] as const as f (f)}
        <div class="time">
          <TimeField id="range-{f}" label={f === 'since' ? x.from : x.until} time={times[f]} hint={x.timeHint} onchange={() => set(f)} />
        </div>
      {/each}
    </div>
  {/if}
  <section class="panel">
    {#if list.loaded}<Moments {list} withGaps />{:else}<Loading />{/if}
  </section>
  <Partly {list} />
</div>

<style>
  .wide { flex-basis: 260px; }
  .time { flex: 0 1 300px; align-self: start; }
</style>
