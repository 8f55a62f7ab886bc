<script lang="ts">
  // The public keys for which backups are encrypted. A new key's secret part only goes into a downloaded file.
  import Icon from '../../components/common/Icon.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import { saveFile } from '../../lib/csv';
  import { generateKey } from './key';
  import { backupTexts } from './texts';
  let { value = $bindable(), required = true }: { value: string; required?: boolean } = $props();
  const texts = $derived(backupTexts());
  let pending: ReturnType<typeof generateKey> | undefined; // a second click downloads the same key
  let fileName = $state('');
  let unsupported = $state(false);
  async function create() {
    pending ??= generateKey();
    const key = await pending.catch(() => null);
    unsupported = !key;
    if (!key) return;
    fileName = `palisade-backup-${key.recipient.slice(0, 12)}.key`;
    saveFile(fileName, key.file, 'application/octet-stream');
    if (!value.includes(key.recipient)) value = `${value.trim()}\n${key.recipient}`.trim();
  }
</script>

<div class="field">
  <label for="backup-keys">{texts.keys}</label>
  <textarea
    id="backup-keys"
    data-field="recipients recipient"
    class="mono"
    rows="2"
    {required}
    spellcheck="false"
    placeholder="age1…"
    bind:value
  ></textarea>
  <span class="hint">{texts.keysHint}</span>
</div>
<div><button type="button" class="btn" onclick={create}>{fileName ? texts.keyAgain : texts.createKey}</button></div>
{#if unsupported}<Problem error={texts.unsupported} />{/if}
{#if fileName}
  <div class="notice warn">
    <Icon name="warn" />
    <div class="stack">
      <p>{texts.keepKey(fileName)}</p>
      <label class="check"><input id="backup-key-stored" type="checkbox" required />{texts.keyStored}</label>
    </div>
  </div>
{/if}
