<script lang="ts">
  // A field for the filter "search" in the URL, which follows when the user stops typing.
  import { router } from '../../lib/router.svelte';
  let { label }: { label: string } = $props();
  let typing = 0;
  function typed(search: string) {
    clearTimeout(typing);
    typing = window.setTimeout(() => router.filter({ search }), 200);
  }
  $effect(() => () => clearTimeout(typing));
</script>

<label class="grow">
  <span class="sr">{label}</span>
  <input
    type="search"
    placeholder={label}
    value={router.query.get('search') ?? ''}
    maxlength="255"
    spellcheck="false"
    oninput={(e) => typed(e.currentTarget.value)}
  />
</label>

<style>
  label {
    flex-basis: 240px;
  }
</style>
