<script lang="ts">
  // Saves the file that "palisade keys ca show --pem" prints, under the name that the billing modules expect.
  import { get } from '../../lib/api';
  import { saveFile } from '../../lib/csv';
  import { fleet } from '../../lib/state.svelte';
  import type { Fleet } from '../../lib/types';
  import { tokenTexts } from '../../texts/tokens';
  import Problem from '../common/Problem.svelte';
  let error = $state.raw<unknown>(null);
  async function save() {
    error = null;
    try {
      const { authorities } = await get<Fleet>('/v1/ca');
      saveFile('palisade-ca.pem', authorities.map((a) => a.certificate).join(''), 'application/x-pem-file');
    } catch (e) {
      error = e;
    }
  }
</script>

{#if fleet.sees('auditor')}
  <div class="row">
    <button type="button" class="btn" onclick={() => void save()}>{tokenTexts().saveCA}</button>
    <span class="small muted">{tokenTexts().aboutCA}</span>
  </div>
  {#if error}<Problem {error} />{/if}
{/if}
