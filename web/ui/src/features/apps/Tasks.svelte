<script lang="ts">
  // The last commands that an app has run once, newest first.
  import Name from '../../components/common/Name.svelte';
  import Said from '../../components/common/Said.svelte';
  import Time from '../../components/common/Time.svelte';
  import { own } from '../../lib/i18n.svelte';
  import type { AppStatus } from '../../lib/types';
  import { en } from './en';
  let { app }: { app: AppStatus } = $props();
  const texts = $derived(own(en));
</script>

<section class="panel" data-tasks>
  <header><h2>{texts.tasks}</h2></header>
  <div class="scroll"><table class="cards">
    <thead><tr><th>{texts.command}</th><th>{texts.version}</th><th>{texts.asked}</th><th>{texts.result}</th></tr></thead>
    <tbody>{#each (app.tasks ?? []).toReversed() as task (task.id)}
      <tr>
        <td data-label={texts.command} class="mono"><Name text={task.command.join(' ')} max={120} /></td>
        <td data-label={texts.version} class="num">{task.version}</td>
        <td data-label={texts.asked}><Time at={task.asked} /></td>
        <td data-label={texts.result}>
          {#if task.exit_code !== undefined}<span class="badge {task.exit_code ? 'bad' : 'ok'}">{texts.exitCode(task.exit_code)}</span>
          {:else if task.reason}<span><Said text={task.reason} max={300} /></span>
          {:else}<span class="badge accent">{texts.notEnded}</span>{/if}
        </td>
      </tr>
    {/each}</tbody>
  </table></div>
</section>
