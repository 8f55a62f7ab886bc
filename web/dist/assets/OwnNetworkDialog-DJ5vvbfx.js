import"./index-pnF4zB7C.js";import{N as t}from"./NetworkDialog-CUCu-ebT.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
