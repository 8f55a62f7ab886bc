<script lang="ts">
  // What happens to a packet, on which node, and why.
  import Do from '../components/forms/Do.svelte';
  import MatchingBlocks from '../components/blocks/MatchingBlocks.svelte';
  import Icon from '../components/common/Icon.svelte';
  import Name from '../components/common/Name.svelte';
  import Problem from '../components/common/Problem.svelte';
  import { get } from '../lib/api';
  import { t } from '../lib/i18n.svelte';
  import { router } from '../lib/router.svelte';
  import { visible } from '../lib/text';
  import type { Explanation } from '../lib/types';
  const q = router.query;
  let src = $state(q.get('src') ?? '');
  let dst = $state(q.get('dst') ?? '');
  let proto = $state(q.get('proto') ?? '');
  let port = $state(q.get('port') ?? '');
  let answer = $state.raw<Explanation | null>(null);
  let error = $state.raw<unknown>(null);
  let busy = $state(false);
  async function ask(e: SubmitEvent) {
    e.preventDefault();
    busy = true;
    error = null;
    router.filter({ src, dst, proto, port });
    try {
      answer = await get<Explanation>('/v1/explain', { src: src.trim(), dst: dst.trim(), proto, port });
    } catch (x) {
      error = x;
      answer = null;
    }
    busy = false;
  }
  const look = { pass: 'ok', drop: 'blocked', reject: 'blocked', redirect: 'warn', limit: 'warn', unknown: 'warn' } as const;
</script>

<div class="page">
  <div class="title"><h1>{t().explain.title}</h1></div>
  <p class="muted">{t().explain.intro}</p>
  <form class="panel body row" onsubmit={ask}>
    <div class="field grow"><label for="x-src">{t().explain.src}</label><input id="x-src" type="text" class="mono" placeholder="192.0.2.7" bind:value={src} maxlength="64" /></div>
    <div class="field grow"><label for="x-dst">{t().explain.dst}</label><input id="x-dst" type="text" class="mono" placeholder="203.0.113.9" bind:value={dst} maxlength="64" /></div>
    <div class="field"><label for="x-proto">{t().explain.proto}</label><select id="x-proto" bind:value={proto}><option value="">–</option><option>tcp</option><option>udp</option><option>icmp</option><option>icmpv6</option></select></div>
    <div class="field port"><label for="x-port">{t().explain.port}</label><input id="x-port" type="number" min="1" max="65535" bind:value={port} /></div>
    <Do look="main" type="submit" scope="viewer" {busy}>{t().explain.ask}</Do>
  </form>
  {#if error}<Problem {error} />{/if}
  {#each answer?.connections ?? [] as c, direction (direction)}
    <h2>{t().explain.connection(c.src, c.dst)}</h2>
    {#each c.nodes as n (n.node)}
      <section class="panel">
        <header>
          <h3><Icon name="nodes" /> <Name text={n.node} /></h3>
          <span class="badge {look[n.verdict]}">{t().verdicts[n.verdict] ?? n.verdict}</span>
        </header>
        <p class="body"><bdi>{visible(n.why, 300)}</bdi></p>
        {#if n.holds.length}<MatchingBlocks holds={n.holds} />{/if}
        {#if n.guards?.length}<ul class="body small muted">{#each n.guards as g, i (i)}<li><Icon name="shield" /> <bdi>{visible(g, 200)}</bdi></li>{/each}</ul>{/if}
      </section>
    {/each}
  {/each}
  {#if answer}
    {#each answer.silent ?? [] as s (s.node)}<p class="notice warn"><Icon name="warn" /><span><strong><Name text={s.node} /></strong> {t().explain.silent} <bdi>{visible(s.why, 200)}</bdi></span></p>{/each}
  {/if}
</div>

<style>
  .body { padding: 12px 14px; }
  form { align-items: flex-end; }
  .grow { flex-basis: 210px; }
  .port { width: 110px; }
</style>
