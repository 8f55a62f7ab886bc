<script lang="ts" generics="T">
  // A button that saves a table as CSV, with all its rows and not only those that are shown.
  import { csv, saveFile, type Cell } from '../../lib/csv';
  import { t } from '../../lib/i18n.svelte';
  import { ui } from '../../lib/ui.svelte';
  import Icon from '../common/Icon.svelte';
  let { name, read, columns }: {
    /** Of the file, without its extension. */
    name: string;
    read: () => T[] | Promise<T[]>;
    /** The names of the columns are the same in all languages, so that programs can read the file. */
    columns: Record<string, (row: T) => Cell>;
  } = $props();
  let busy = $state(false);
  async function save() {
    if (busy) return;
    busy = true;
    try {
      const rows = (await read()).map((row) => Object.values(columns).map((cell) => cell(row)));
      saveFile(`${name}.csv`, csv([Object.keys(columns), ...rows]), 'text/csv');
    } catch (e) {
      ui.fail(e);
    }
    busy = false;
  }
</script>

<button type="button" class="btn" aria-busy={busy} onclick={() => void save()}><Icon name="down" />{t().common.csv}</button>
