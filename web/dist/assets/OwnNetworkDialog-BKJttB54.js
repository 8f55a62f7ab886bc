import"./index-DemoLpas.js";import{N as t}from"./NetworkDialog-Bm7EJaRT.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
