import { mount } from 'svelte';
import './styles/font.css';
import './styles/base.css';
import './styles/parts.css';
import './styles/shell.css';
import App from './App.svelte';
import { errorWording } from './lib/errors/loaded.svelte';
import { reloadWhenStale } from './lib/stale';

reloadWhenStale();
// Without it, refusals are shown as the node words them.
errorWording.load().then(
  () => errorWording.module?.watchDownloads(),
  () => {},
);
const target = document.getElementById('app');
if (target) mount(App, { target });
