import { mount } from 'svelte';
import './styles/font.css';
import './styles/base.css';
import './styles/parts.css';
import './styles/shell.css';
import App from './App.svelte';
import { reloadWhenStale } from './lib/stale';

reloadWhenStale();
const target = document.getElementById('app');
if (target) mount(App, { target });
