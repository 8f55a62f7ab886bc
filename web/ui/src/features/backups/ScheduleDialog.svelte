<script lang="ts">
  // Changes the backup schedule, and turns backups on.
  import { untrack } from 'svelte';
  import Ask from '../../components/forms/Ask.svelte';
  import { FormError, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import type { BackupStatus } from '../../lib/types';
  import { parseRecipients } from './key';
  import KeyField from './KeyField.svelte';
  import { backupTexts } from './texts';
  let { status, needsKey = false, onclose }: { status: BackupStatus; needsKey?: boolean; onclose: () => void } = $props();
  const texts = $derived(backupTexts());
  const original = untrack(() => status);
  const form = $state({ every: '1d', at: '03:00', keep: 7, folder: '/var/backups/palisade', max_percent: 100, ...original.schedule });
  let keys = $state(original.schedule?.recipients?.join('\n') ?? '');
  function save(key: string) {
    const recipients = keys.trim() ? parseRecipients(keys) : [];
    if (needsKey && !recipients.length) throw new FormError(texts.keyNeeded);
    const body = { ...form, every: form.every.trim(), at: form.at.trim(), folder: form.folder.trim(), recipients, off: false };
    return send('PUT', '/v1/backup-schedule', body, { key, revision: original.revision ?? 0, create: !original.revision });
  }
</script>

<Ask title={original.state === 'off' ? texts.schedule : needsKey ? texts.addKey : texts.edit} word={t().common.save} run={save} {onclose}>
  <p>{texts.ownKey}</p>
  <KeyField bind:value={keys} required={false} />
  <div class="columns">
    <div class="field">
      <label for="backup-every">{texts.every}</label><input id="backup-every" type="text" required bind:value={form.every} />
    </div>
    <div class="field"><label for="backup-at">{texts.at}</label><input id="backup-at" type="text" required bind:value={form.at} /></div>
    <div class="field">
      <label for="backup-keep">{texts.keep}</label><input id="backup-keep" type="number" min="1" required bind:value={form.keep} />
    </div>
    <div class="field">
      <label for="backup-percent">{texts.maxPercent}</label>
      <input id="backup-percent" data-field="max_percent" type="number" min="1" max="100" required bind:value={form.max_percent} />
    </div>
  </div>
  <div class="field">
    <label for="backup-folder">{texts.folder}</label>
    <input id="backup-folder" type="text" class="mono" required bind:value={form.folder} />
    <span class="hint">{texts.folderHint}</span>
  </div>
</Ask>

<style>
  .columns {
    display: grid;
    grid-template-columns: repeat(2, 1fr);
    gap: 12px;
    align-items: end;
  }
</style>
