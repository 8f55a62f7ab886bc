<script lang="ts">
  // One field of a section, with its label and hint.
  import type { Field } from './sections';
  let { field, value = $bindable() }: { field: Field; value: unknown } = $props();
  const common = $derived({ id: field.id, 'aria-describedby': field.hint && `${field.id}-hint` });
  const ticked = $derived(value as unknown[]);
  function toggle(choice: unknown) {
    value = ticked.includes(choice) ? ticked.filter((c) => c !== choice) : [...ticked, choice].sort();
  }
</script>

<div class="field" data-field={field.key}>
  {#if field.type === 'switch'}
    <div>
      <label class="check">
        <input {...common} type="checkbox" bind:checked={() => value === 'on', (on) => (value = on ? 'on' : 'off')} />{field.label}
      </label>
    </div>
  {:else if field.type === 'checkboxes'}
    <fieldset {...common} data-field={field.key}>
      <legend class="label">{field.label}</legend>
      {#each field.choices ?? [] as [choice, label] (choice)}
        <label class="check choice"
          ><input type="checkbox" bind:checked={() => ticked.includes(choice), () => toggle(choice)} />{label}</label
        >
      {/each}
    </fieldset>
  {:else}
    <label for={field.id}>{field.label}</label>
    {#if field.type === 'select'}
      <select {...common} bind:value>
        {#each field.choices ?? [] as [choice, label] (choice)}<option value={choice}>{label}</option>{/each}
      </select>
    {:else if field.type === 'textarea'}<textarea {...common} rows="4" maxlength="4096" bind:value></textarea>
    {:else if field.type === 'number'}
      <input {...common} class="short" type="number" min="1" max={field.max} required={!field.optional} bind:value />
    {:else if field.type === 'duration'}<input {...common} class="short" type="text" maxlength="32" required bind:value />
    {:else}<input {...common} type={field.type} maxlength="4096" required={!field.optional} bind:value />{/if}
  {/if}
  {#if field.hint}<span class="hint" id="{field.id}-hint">{field.hint}</span>{/if}
</div>

<style>
  .short {
    max-width: 160px;
  }
  select {
    width: fit-content;
    min-width: 160px;
    max-width: 100%;
  }
  .choice {
    display: flex;
    margin-block: 6px;
  }
</style>
