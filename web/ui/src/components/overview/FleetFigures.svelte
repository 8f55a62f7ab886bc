<script lang="ts">
  // The fleet in four figures, each a link to its list. A figure has a colour only if something is wrong.
  import { alarm, severityOf } from '../../lib/alarm.svelte';
  import { countBlocks } from '../../lib/bans';
  import { language, t } from '../../lib/i18n.svelte';
  import type { MapVM } from '../../lib/map';
  import { title } from '../../lib/pages';
  import { fleet } from '../../lib/state.svelte';
  import { num } from '../../lib/text';
  let { vms }: { vms: MapVM[] } = $props();
  const texts = $derived(t().overview);
  const count = (n: number) => num(n, language.lang);
  const blocks = $derived(countBlocks(fleet.status, false));
  const healthy = $derived(fleet.members.filter((n) => n.healthy).length);
  const running = $derived(vms.filter((v) => v.state === 'running' || v.state === 'migrating').length);
  const runningText = $derived(running < vms.length ? texts.running(count(running)) : texts.allRunning);
  const figures = $derived([
    {
      nav: 'incidents',
      to: '/incidents?state=open',
      value: alarm.loaded ? count(alarm.open.length) : '–',
      note: texts.activeNow,
      look: alarm.open.length ? severityOf(alarm.open) : '',
    },
    {
      nav: 'blacklist',
      to: '/blacklist',
      value: count(blocks.active),
      note: blocks.pending ? texts.scheduled(count(blocks.pending)) : texts.activeNow,
    },
    { nav: 'vms', to: '/vms', value: count(fleet.status?.counts.vms ?? 0), note: vms.length ? runningText : '' },
    {
      nav: 'nodes',
      to: '/nodes',
      value: `${count(healthy)}/${count(fleet.members.length)}`,
      note: texts.healthy,
      look: healthy < fleet.members.length ? 'bad' : '',
    },
  ]);
</script>

<ul class="panel">
  {#each figures as f (f.nav)}
    <li>
      <a href={f.to} data-figure={f.nav}>
        <span class="label muted">{title(f.nav, 'short')}</span>
        <strong class="num {f.look ?? ''}">{f.value}</strong>
        <span class="note small muted">{f.note}</span>
      </a>
    </li>
  {/each}
</ul>

<style>
  ul {
    display: flex;
    overflow: hidden;
  }
  li {
    flex: 1 1 0;
  }
  li + li {
    border-left: 1px solid var(--line);
  }
  a {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    align-content: flex-start;
    column-gap: 8px;
    height: 100%;
    padding: 12px 18px;
    color: inherit;
    outline-offset: -2px;
    white-space: nowrap;
  }
  a:hover {
    background: var(--raised);
    text-decoration: none;
  }
  .label {
    width: 100%;
    font-weight: 500;
  }
  strong {
    font-size: 2rem;
    font-weight: 600;
    line-height: 1.2;
    letter-spacing: -0.02em;
  }
  /* One low row, so that the first alert and its button stay on the first screen. */
  @media (max-width: 640px) {
    li {
      flex-basis: auto;
    }
    a {
      flex-flow: column;
      padding: 6px 8px;
      align-items: center;
    }
    .label {
      width: auto;
      font-size: 0.79rem;
    }
    strong {
      font-size: 1.3rem;
    }
    .note {
      display: none;
    }
  }
</style>
