import"./index-Dz_Y9hxY.js";import{N as t}from"./NetworkDialog-COwJ6GP5.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
