<script lang="ts">
  // Shows and changes the thresholds of the fleet, an account or a VM.
  import { untrack } from 'svelte';
  import { ApiError, path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { abuses, quotas } from '../../lib/incidents';
  import { visible } from '../../lib/text';
  import { incidentState } from '../../texts/incidentState';
  import { thresholdTexts } from '../../texts/thresholds';
  import Ask from '../forms/Ask.svelte';
  import ThresholdRow from './ThresholdRow.svelte';
  type ByKind = Record<string, number>;
  interface Props {
    id: string;
    /** Names the VM or account. It is empty for the fleet. */
    whom: string;
    /** The thresholds in force. */
    stored: ByKind;
    /** Those of them that are not inherited. */
    own: ByKind;
    sudden: ByKind;
    onclose: () => void;
  }
  let { id, whom, stored, own, sudden, onclose }: Props = $props();
  const texts = $derived(thresholdTexts());
  /** The own values as the form has them. A kind without one is inherited. */
  const values = $state<Record<string, number | null | undefined>>(untrack(() => ({ ...own })));
  const kinds = $derived(Object.keys(t().incidents.kinds).filter((kind) => kind in stored));
  const groupOf = (kind: string) => (abuses.includes(kind) ? 'abuses' : quotas.includes(kind) ? 'quotas' : 'attacks');
  const hasOwn = $derived(kinds.some((kind) => kind in own));
  async function save(key: string) {
    const changed = Object.entries(values).filter(([kind, value]) => typeof value === 'number' && value !== own[kind]);
    if (changed.length) await send('PUT', path('ceilings', id), Object.fromEntries(changed), { key });
    for (const kind of kinds.filter((k) => k in own && typeof values[k] !== 'number')) {
      await send('DELETE', path('ceilings', id, kind)).catch((e: unknown) => {
        if (!(e instanceof ApiError && e.status === 404)) throw e; // 404: it is removed already
      });
    }
  }
</script>

<Ask title={incidentState().thresholdsOf(visible(whom, 60) || incidentState().allVMs)} word={t().common.save} run={save} {onclose}>
  <p class="muted">{texts.about} {whom ? texts.inherits : texts.defaults}</p>
  {#each ['attacks', 'abuses', 'quotas'] as group (group)}
    {@const members = kinds.filter((kind) => groupOf(kind) === group)}
    {@const count = members.filter((kind) => kind in own).length}
    <details data-group={group} open={hasOwn ? count > 0 : group === 'attacks'}>
      <summary>
        <strong>{t().incidents.groups[group]}</strong>
        {#if count}<span class="badge accent">{texts.ownCount(count)}</span>{/if}
      </summary>
      {#each members as kind (kind)}
        <ThresholdRow {kind} inForce={stored[kind]!} wasOwn={kind in own} sudden={sudden[kind]} bind:value={values[kind]} />
      {/each}
    </details>
  {/each}
</Ask>

<style>
  summary {
    padding-block: 4px;
    cursor: pointer;
  }
</style>
